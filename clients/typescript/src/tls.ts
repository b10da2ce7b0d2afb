// TLS settings, and advice for failed handshakes. Only for Node.js: browsers have settings of their own.

import { readFile } from "node:fs/promises";
import type { SecureContextOptions } from "node:tls";

import { decodeText } from "./text.js";

/**
 * TLS settings. Certificates and keys are PEM texts, or paths of PEM files, which are read again for each connection.
 * So files can be replaced while the client runs.
 */
export interface TlsOptions {
  /** The only CA certificates that the client trusts. Default: those that Node.js trusts. */
  ca?: string;
  /** Certificate of this client, followed by intermediate certificates. */
  cert?: string;
  /** Private key of `cert`. */
  key?: string;
  /** Name that the servers' certificates must have. Default: the host in the address. */
  serverName?: string;
}

/** @internal Returns the certificates and keys of a connection. */
export async function readTlsOptions({ ca, cert, key }: TlsOptions): Promise<SecureContextOptions> {
  const [caPem, certPem, keyPem] = await Promise.all([ca, cert, key].map(readPem));
  return { ca: caPem, cert: certPem, key: keyPem, minVersion: "TLSv1.2" };
}

async function readPem(source: string | undefined): Promise<string | undefined> {
  if (source === undefined || source.includes("-----BEGIN ")) return source;
  return decodeText(await readFile(source), source);
}

const UNKNOWN_AUTHORITY = "the server's certificate is signed by an unknown authority: set `tls.ca`";
const NO_TLS = "the server does not use TLS: write its address without https://";

/** What to do about errors of Node.js and OpenSSL, by their codes. */
const ADVICE: Record<string, string> = {
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  ERR_TLS_CERT_ALTNAME_INVALID:
    "the server's certificate has another name: use that name in the address, or set `tls.serverName`",
  CERT_HAS_EXPIRED: "the server's certificate has expired: renew it",
  CERT_NOT_YET_VALID: "the server's certificate is not valid yet: check the clocks of both machines",
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: "the server requires a client certificate: set `tls.cert` and `tls.key`",
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA: "the server does not trust the authority of `tls.cert`",
  ERR_OSSL_PEM_NO_START_LINE: "`tls.ca`, `tls.cert` or `tls.key` is not in PEM format",
  ERR_HTTP2_ERROR:
    "the server does not accept gRPC without TLS: write https:// before the address, or use the gRPC port",
};

/** Returns the error of a failed connection, with advice if its cause is known. */
export function explain(error: Error & { code?: string }): Error {
  const advice = ADVICE[error.code ?? ""];
  return advice === undefined ? error : new Error(`${advice} (${error.message})`, { cause: error });
}
