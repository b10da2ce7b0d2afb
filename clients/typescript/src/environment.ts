// The settings of a client in the environment variables of the command line. Only for Node.js.

import { accessSync, constants, readFileSync } from "node:fs";

import { parseAddress } from "./address.js";
import { checkTenant, parseToken } from "./credentials.js";
import { QuorateError } from "./errors.js";
import type { EnvOptions } from "./node.js";
import type { ClientOptions, Login } from "./options.js";
import { decodeText, problemOf } from "./text.js";
import type { TlsOptions } from "./tls.js";
import { tokenFile } from "./token-file.js";

/** Completes the options. A variable that an option overrides is not read, so it cannot cause an error. */
export function withEnvironment(given: EnvOptions): EnvOptions {
  const parseAddresses = (text: string) => text.split(",").map((address) => parseAddress(address, false).text);
  return {
    ...given,
    ...(given.token === undefined && !given.login && readCredentials()),
    addresses: given.addresses ?? read("QUORATE_SERVER", parseAddresses),
    tenant: given.tenant ?? read("QUORATE_TENANT", checkTenant),
    tls: readTls(given.tls),
  };
}

function readCredentials(): ClientOptions {
  const login = read("QUORATE_PASSWORD_FILE", readLogin);
  if (login) return { login };
  return { token: read("QUORATE_TOKEN_FILE", tokenFile) ?? read("QUORATE_TOKEN", parseToken) };
}

function readLogin(path: string): Login {
  const [, name, password] = /^(.*?):(.*?)[\r\n]*$/s.exec(decodeText(readFileSync(path))) ?? [];
  if (name === undefined || password === undefined) throw new Error("the file must contain NAME:PASSWORD");
  return { name, password };
}

function readTls(given: TlsOptions | undefined): TlsOptions | undefined {
  const readable = (path: string) => (accessSync(path, constants.R_OK), path);
  const {
    ca = read("QUORATE_CA", readable),
    cert = read("QUORATE_CERT", readable),
    key = read("QUORATE_KEY", readable),
    serverName = read("QUORATE_SERVER_NAME", String),
  } = given ?? {};
  if (!cert !== !key) throw new QuorateError("BAD_ARGUMENTS", "set both QUORATE_CERT and QUORATE_KEY, or neither");
  return given || ca || cert || serverName ? { ca, cert, key, serverName } : undefined;
}

/** Parses a variable that is set and not empty. */
function read<T>(name: string, parse: (text: string, name: string) => T): T | undefined {
  const text = process.env[name];
  try {
    return text ? parse(text, name) : undefined;
  } catch (error) {
    throw new QuorateError("BAD_ARGUMENTS", `cannot use ${name}: ${problemOf(error)}`);
  }
}
