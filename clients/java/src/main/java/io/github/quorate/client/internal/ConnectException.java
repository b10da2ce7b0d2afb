package io.github.quorate.client.internal;

import io.grpc.Status;
import java.util.Locale;
import java.util.Optional;

/** A failed attempt to connect to one address. Its message is for users. */
final class ConnectException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  ConnectException(String message) {
    super(message);
  }

  /** Explains why a connection failed, with advice for frequent mistakes. */
  static ConnectException of(Status status) {
    String cause = GrpcFailures.describe(status);
    return new ConnectException(advice(cause + status.getDescription()).orElse(cause));
  }

  private static Optional<String> advice(String cause) {
    if (cause.contains("frame was not SETTINGS")) {
      return Optional.of(
          "the server does not reply in HTTP/2: if it uses TLS, write https:// before its address");
    }
    if (cause.matches("(?s).*Unrecognized (SSL message|record version).*")) {
      return Optional.of("the server does not use TLS: write its address without https://");
    }
    if (cause.contains("valid certification path")) {
      return Optional.of(
          "the server's certificate is from an authority that is not trusted: set its CA"
              + " certificate (Tls.ca)");
    }
    if (cause.toLowerCase(Locale.ROOT).contains("certificate_required")) {
      return Optional.of("the server requires a client certificate (Tls.certificate)");
    }
    return Optional.empty();
  }
}
