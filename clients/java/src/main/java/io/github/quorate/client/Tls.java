package io.github.quorate.client;

import io.github.quorate.client.internal.http2.TlsContexts;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/**
 * TLS settings. By default, a server needs a certificate that this system trusts, and the client
 * sends none.
 *
 * <p>Files are read again for each connection, so certificates can be replaced while the client
 * runs. All files and texts are in PEM; private keys are in PKCS #8, PKCS #1 or SEC 1.
 */
public final class Tls {
  private final @Nullable Pem ca;
  private final @Nullable Pem certificate;
  private final @Nullable Pem key;
  final @Nullable String serverName;

  private Tls(
      @Nullable Pem ca, @Nullable Pem certificate, @Nullable Pem key, @Nullable String serverName) {
    this.ca = ca;
    this.certificate = certificate;
    this.key = key;
    this.serverName = serverName;
  }

  /** Trusts the certificate authorities that this system trusts. */
  public static Tls systemTrust() {
    return new Tls(null, null, null, null);
  }

  /** Trusts only the certificate authorities in a file. */
  public static Tls ca(Path file) {
    return new Tls(Pem.of(file), null, null, null);
  }

  /** Trusts only the certificate authorities in a text. */
  public static Tls ca(String text) {
    return new Tls(Pem.of(text), null, null, null);
  }

  /** Sends the client certificate in a file. Intermediate certificates can follow it. */
  public Tls certificate(Path certificateFile, Path keyFile) {
    return new Tls(ca, Pem.of(certificateFile), Pem.of(keyFile), serverName);
  }

  /** Sends the client certificate in a text. Intermediate certificates can follow it. */
  public Tls certificate(String certificateText, String keyText) {
    return new Tls(ca, Pem.of(certificateText), Pem.of(keyText), serverName);
  }

  /** Sets the name in the servers' certificates, if it differs from the hosts of the addresses. */
  public Tls serverName(String name) {
    return new Tls(ca, certificate, key, name);
  }

  SSLContext read() throws IOException, GeneralSecurityException {
    return TlsContexts.of(read(ca), read(certificate), read(key));
  }

  private static byte @Nullable [] read(@Nullable Pem pem) throws IOException {
    return pem == null ? null : pem.read();
  }

  @FunctionalInterface
  private interface Pem {
    byte[] read() throws IOException;

    static Pem of(Path file) {
      return () -> of(TextFile.read(file)).read();
    }

    static Pem of(String text) {
      return () -> text.getBytes(StandardCharsets.US_ASCII);
    }
  }
}
