package io.github.quorate.client.internal.http2;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.Status;
import java.net.URLDecoder;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** The headers of gRPC's requests and responses, and the statuses for failures of HTTP/2. */
final class GrpcHeaders {
  private static final String CONTENT_TYPE = "application/grpc";
  private static final String USER_AGENT = "quorate-java";

  /** A time limit has at most eight digits. */
  private static final long TIMEOUT_MAX = 99_999_999;

  private GrpcHeaders() {}

  static Map<String, String> ofRequest(
      String scheme,
      String authority,
      String method,
      @Nullable Deadline deadline,
      Metadata metadata) {
    Map<String, String> headers = new LinkedHashMap<>();
    headers.put(":method", "POST");
    headers.put(":scheme", scheme);
    headers.put(":authority", authority);
    headers.put(":path", "/" + method);
    headers.put("content-type", CONTENT_TYPE);
    headers.put("te", "trailers");
    headers.put("user-agent", USER_AGENT);
    if (deadline != null) {
      long millis = Math.max(0, deadline.timeRemaining(TimeUnit.MILLISECONDS)) + 1;
      headers.put(
          "grpc-timeout",
          millis <= TIMEOUT_MAX ? millis + "m" : Math.min(millis / 1_000, TIMEOUT_MAX) + "S");
    }
    for (String name : metadata.keys()) {
      headers.put(name, metadata.get(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER)));
    }
    return headers;
  }

  /** Whether the first headers of a response announce messages of gRPC. */
  static boolean isGrpc(Map<String, String> headers) {
    return "200".equals(headers.get(":status"))
        && headers.getOrDefault("content-type", "").startsWith(CONTENT_TYPE);
  }

  /** Returns the two headers that the client reads: the name of a proxy, and an error's details. */
  static Metadata metadata(Map<String, String> headers) {
    var metadata = new Metadata();
    String server = headers.get("server");
    if (server != null) {
      metadata.put(Metadata.Key.of("server", Metadata.ASCII_STRING_MARSHALLER), server);
    }
    var details = Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);
    String encoded = headers.get(details.name());
    if (encoded != null) {
      try {
        metadata.put(details, Base64.getDecoder().decode(encoded));
      } catch (IllegalArgumentException e) {
        // The code and the message are still of use.
      }
    }
    return metadata;
  }

  /** Returns the status in the last headers of a response. */
  static Status status(Map<String, String> headers) {
    String code = headers.getOrDefault("grpc-status", "");
    if (code.matches("[0-9]{1,2}")) {
      String message = headers.get("grpc-message");
      return Status.fromCodeValue(Integer.parseInt(code))
          .withDescription(message == null ? null : decode(message));
    }
    String http = headers.get(":status");
    if (http == null) {
      return Status.UNKNOWN.withDescription("the response has no status");
    }
    Status status =
        switch (http) {
          case "400", "431" -> Status.INTERNAL;
          case "401" -> Status.UNAUTHENTICATED;
          case "403" -> Status.PERMISSION_DENIED;
          case "404" -> Status.UNIMPLEMENTED;
          case "429", "502", "503", "504" -> Status.UNAVAILABLE;
          default -> Status.UNKNOWN;
        };
    return status.withDescription("the response is not gRPC: HTTP status code " + http);
  }

  private static String decode(String message) {
    try {
      return URLDecoder.decode(message.replace("+", "%2B"), UTF_8);
    } catch (IllegalArgumentException e) {
      return message;
    }
  }

  /**
   * Returns the status for the error code of a reset. gRPC's specification has {@code CANCELLED}
   * for {@code CANCEL}, but that status counts as an exceeded deadline, and a read that a proxy has
   * cut would not be sent again.
   */
  static Status ofReset(int error) {
    Status status =
        switch (error) {
          case Frames.ERROR_REFUSED_STREAM, Frames.ERROR_CANCEL -> Status.UNAVAILABLE;
          case Frames.ERROR_ENHANCE_YOUR_CALM -> Status.RESOURCE_EXHAUSTED;
          default -> Status.INTERNAL;
        };
    return status.withDescription("the stream was reset with the HTTP/2 error " + error);
  }
}
