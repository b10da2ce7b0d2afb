package io.github.quorate.client.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.JsonParseException;
import com.google.gson.reflect.TypeToken;
import io.github.quorate.client.QuorateClient;
import io.github.quorate.client.SessionExpiredException;
import io.github.quorate.client.internal.ServerLog;
import java.io.IOException;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A temporary server, as an extension of JUnit 5. It leaves nothing behind, even if the JVM is
 * killed.
 *
 * <p>Put it into a field with {@code @RegisterExtension}. Each test then has its own server, or, if
 * the field is static, the tests of the class share one.
 */
public final class QuorateServer
    implements BeforeAllCallback,
        BeforeEachCallback,
        AfterEachCallback,
        AfterAllCallback,
        AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(QuorateServer.class);

  /** Time limits with room for an overloaded machine. */
  private static final int START_SECONDS = 30;

  private static final int STOP_SECONDS = 10;

  /** How much of the server's log an error shows. */
  private static final int LOG_CHARS_MAX = 16 * 1024;

  private final List<String> options;
  private Map<String, String> addresses = Map.of();
  private @Nullable Process process;
  private @Nullable QuorateClient client;

  /** Has the lines for {@link ServerLog} when the standard error of the server has ended. */
  private CompletableFuture<List<String>> checkedLines = new CompletableFuture<>();

  /** Id of the class or test at whose end the server stops. */
  private @Nullable String owner;

  /** Takes further options of {@code quorate serve}. */
  public QuorateServer(String... options) {
    this.options = List.of(options);
  }

  private static String program() {
    String chosen = System.getenv("QUORATE_BIN");
    return chosen == null || chosen.isEmpty() ? "quorate" : chosen;
  }

  /** Starts a server that is not registered as an extension. Returns when it is ready. */
  public QuorateServer start() throws IOException, InterruptedException {
    if (process != null) {
      throw new IllegalStateException("the server is already running");
    }
    var builder =
        new ProcessBuilder(
            program(), "serve", "--temporary", "--stop-with-stdin", "--print-addresses", "json");
    builder.command().addAll(options);
    try {
      process = builder.start();
    } catch (IOException e) {
      throw new IOException(
          e.getMessage() + ": put quorate into PATH, or its path into QUORATE_BIN", e);
    }
    try {
      addresses = readAddresses(process);
      client = QuorateClient.connect(grpcAddress());
      return this;
    } finally {
      if (client == null) {
        close();
      }
    }
  }

  private Map<String, String> readAddresses(Process server)
      throws IOException, InterruptedException {
    var errors = new StringWriter();
    var allLines = new CompletableFuture<List<String>>();
    checkedLines = allLines;
    Thread logger = inThread(() -> readLog(server, errors, allLines));
    var lines = new LinkedBlockingQueue<String>();
    inThread(() -> lines.add(server.inputReader(UTF_8).lines().findFirst().orElse("")));
    String line = lines.poll(START_SECONDS, TimeUnit.SECONDS);
    Map<String, String> found = parseAddresses(line);
    if (!found.containsKey("grpc")) {
      // Unlike the method of Process, this one leaves the log readable.
      server.toHandle().destroyForcibly();
      TimeUnit.SECONDS.timedJoin(logger, STOP_SECONDS);
      throw new IOException(
          "%s did not start%s: check the options, and that it has `serve --temporary`%s"
              .formatted(program(), line == null ? " within " + START_SECONDS + " s" : "", errors));
    }
    return found;
  }

  /** Returns no addresses if the program has printed nothing, or something else. */
  private static Map<String, String> parseAddresses(@Nullable String line) {
    try {
      Map<String, String> parsed =
          new Gson().fromJson(line, new TypeToken<Map<String, String>>() {}.getType());
      return Objects.requireNonNullElse(parsed, Map.of());
    } catch (JsonParseException e) {
      return Map.of();
    }
  }

  /** Logs the standard error of the server until it ends. {@code errors} gets its beginning. */
  private static void readLog(
      Process server, StringWriter errors, CompletableFuture<List<String>> allLines) {
    List<String> kept = new ArrayList<>();
    try {
      server
          .errorReader(UTF_8)
          .lines()
          .forEach(
              line -> {
                log.info("{}", line);
                if (errors.getBuffer().length() < LOG_CHARS_MAX) {
                  errors.write("\n" + line);
                }
                if (ServerLog.IS_CHECKED) {
                  kept.add(line);
                }
              });
    } finally {
      allLines.complete(kept);
    }
  }

  private static Thread inThread(Runnable task) {
    var thread = new Thread(task, "quorate-server");
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  /** Returns {@code host:port} for this library, and for {@code QUORATE_SERVER}. */
  public String grpcAddress() {
    return present(addresses.get("grpc"));
  }

  /** Returns {@code host:port} of the HTTP API. */
  public String httpAddress() {
    return present(addresses.get("http"));
  }

  /** Returns {@code host:port} for ZooKeeper's clients. */
  public String zookeeperAddress() {
    return present(addresses.get("zookeeper"));
  }

  /** Returns a client without TLS and token, which is closed with the server. */
  public QuorateClient client() {
    return present(client);
  }

  private <T> T present(@Nullable T value) {
    if (value == null) {
      throw new IllegalStateException(
          process == null
              ? "the server is not running: use @RegisterExtension, or call start()"
              : "the options have turned this API off");
    }
    return value;
  }

  /** Ends the sessions of all clients, which so lose their locks and ephemeral znodes. */
  public void endSessions() {
    // The code under test may have closed the other client.
    try (var operator = QuorateClient.connect(grpcAddress())) {
      for (long id : operator.sessionIds()) {
        try {
          operator.endSession(id);
        } catch (SessionExpiredException e) {
          // It has ended meanwhile.
        }
      }
    }
  }

  @Override
  public void beforeAll(ExtensionContext context) throws IOException, InterruptedException {
    beforeEach(context);
  }

  @Override
  public void beforeEach(ExtensionContext context) throws IOException, InterruptedException {
    if (owner == null) {
      owner = context.getUniqueId();
      if (process == null) {
        start();
      }
    }
  }

  @Override
  public void afterEach(ExtensionContext context) {
    if (context.getUniqueId().equals(owner)) {
      owner = null;
      close();
    }
  }

  @Override
  public void afterAll(ExtensionContext context) {
    afterEach(context);
  }

  /** Closes the client, and stops the server. */
  @Override
  public void close() {
    boolean wasRunning = process != null;
    if (client != null) {
      client.close();
    }
    if (process != null) {
      process.toHandle().destroy();
      process.onExit().completeOnTimeout(process, STOP_SECONDS, TimeUnit.SECONDS).join();
      process.toHandle().destroyForcibly();
    }
    client = null;
    process = null;
    addresses = Map.of();
    if (wasRunning && ServerLog.IS_CHECKED) {
      ServerLog.check(checkedLines.join());
    }
  }
}
