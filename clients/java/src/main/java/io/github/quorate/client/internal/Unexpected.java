package io.github.quorate.client.internal;

import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import java.io.IOException;
import java.net.URL;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports exceptions and {@link Error}s that no server has caused. In a future they would otherwise
 * vanish, and the caller would see only a timeout.
 */
final class Unexpected {
  private static final Logger log = LoggerFactory.getLogger(Unexpected.class);

  /** Bounds the search in a chain of causes, which can have a cycle. */
  private static final int CAUSES_MAX = 16;

  private static final Pattern LIBRARY = Pattern.compile("/((?:grpc|protobuf-java)-[^/]+)\\.jar!");

  private Unexpected() {}

  /** Returns the exception for users. Logs the cause, unless it is a failure of a call. */
  static QuorateException toException(Throwable cause) {
    if (cause instanceof QuorateException known) {
      return known;
    }
    log(cause);
    QuorateException failure = QuorateException.of(Reason.PROTOCOL, describe(cause));
    failure.initCause(cause);
    return failure;
  }

  static void log(Throwable cause) {
    log.error("unexpected failure in the client", cause);
  }

  /** Returns the first {@link Error} among an exception and its causes. */
  static Optional<Throwable> findError(Throwable failure) {
    return Stream.iterate(failure, cause -> cause != null, Throwable::getCause)
        .limit(CAUSES_MAX)
        .filter(Error.class::isInstance)
        .findFirst();
  }

  private static String describe(Throwable cause) {
    Throwable error = findError(cause).orElse(cause);
    if (!(error instanceof LinkageError)) {
      return "unexpected failure in the client: " + error;
    }
    return "the libraries %s do not fit together: give all of io.grpc one version, for example with"
            .formatted(libraries())
        + " grpc-bom: "
        + error;
  }

  /** Returns the names of the JAR files of gRPC and Protobuf, which have their versions. */
  private static List<String> libraries() {
    try {
      ClassLoader loader = Unexpected.class.getClassLoader();
      List<URL> manifests = Collections.list(loader.getResources("META-INF/MANIFEST.MF"));
      return manifests.stream()
          .map(manifest -> LIBRARY.matcher(manifest.toString()))
          .filter(Matcher::find)
          .map(found -> found.group(1))
          .toList();
    } catch (IOException e) {
      return List.of();
    }
  }
}
