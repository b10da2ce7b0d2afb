package io.github.quorate.contender;

import static io.github.quorate.client.Options.initial;
import static io.github.quorate.client.Options.withData;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.JsonObject;
import io.github.quorate.client.ClientBuilder;
import io.github.quorate.client.Event;
import io.github.quorate.client.Lock;
import io.github.quorate.client.QuorateClient;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.Session;
import io.github.quorate.client.Tls;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;

/** Takes part in the test of all client libraries. Uses only the public API. */
public final class ContenderProgram {
  private static final Duration SESSION_TIMEOUT = Duration.ofSeconds(5);

  private final ClientBuilder builder;
  private final QuorateClient client;
  private final PrintStream output = new PrintStream(System.out, true, UTF_8);

  private ContenderProgram(ClientBuilder builder, QuorateClient client) {
    this.builder = builder;
    this.client = client;
  }

  /** Starts the program with the addresses of the servers, separated by commas. */
  public static void main(String... arguments) throws IOException {
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    List<CompletableFuture<Void>> operations = new ArrayList<>();
    var builder = QuorateClient.builder().addresses(arguments[0].split(","));
    String tokenFile = System.getenv("TOKEN_FILE");
    if (tokenFile != null) {
      builder.tokenFile(Path.of(tokenFile));
    }
    String caFile = System.getenv("CA_FILE");
    if (caFile != null) {
      builder.tls(Tls.ca(Path.of(caFile)));
    }
    if (System.getenv("START_OPTIONS") != null) {
      builder.allowStaleStart();
    }
    String warmUpAddress = System.getenv("WARM_UP_ADDRESS");
    if (warmUpAddress != null) {
      warmUp(warmUpAddress, Path.of(System.getenv("WARM_UP_CA_FILE")));
    }
    try (var client = builder.build()) {
      var program = new ContenderProgram(builder, client);
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        JsonObject operation = new Gson().fromJson(line, JsonObject.class);
        operations.add(
            CompletableFuture.runAsync(
                () -> program.run(operation), task -> new Thread(task).start()));
      }
      operations.forEach(CompletableFuture::join);
    }
  }

  /**
   * The first call of a JVM over TLS takes seconds of CPU time. On a busy machine, it would outlast
   * the time limits that the tests are about.
   */
  private static void warmUp(String address, Path caFile) {
    Duration patience = Duration.ofMinutes(2);
    var builder = QuorateClient.builder().addresses(address).tls(Tls.ca(caFile));
    try (var client = builder.connectTimeout(patience).requestTimeout(patience).build()) {
      client.exists("/");
    } catch (QuorateException e) {
      if (e.reason() != Reason.UNIMPLEMENTED) {
        throw e;
      }
    }
  }

  private void run(JsonObject operation) {
    int count = operation.has("count") ? operation.get("count").getAsInt() : 0;
    switch (operation.get("op").getAsString()) {
      case "turns" ->
          takeTurns(
              operation.get("lock").getAsString(), operation.get("counter").getAsString(), count);
      case "follow" -> follow(operation.get("path").getAsString(), count);
      case "read" -> new Load(client, operation, this::write).read();
      case "append" -> new Load(client, operation, this::write).append();
      case "pipeline" -> new Load(client, operation, this::write).pipeline();
      case "crowd" -> new Load(client, operation, this::write).crowd(builder);
      case "ping" -> write(new JsonObject());
      case "consume" ->
          new Consumption(operation.get("path").getAsString(), this::write)
              .run(client, operation.get("kind").getAsString());
      default -> throw new IllegalArgumentException("unknown operation " + operation);
    }
  }

  private void takeTurns(String lockPath, String counter, int count) {
    int turn = 1;
    while (turn <= count) {
      try (Session session = client.openSession(SESSION_TIMEOUT)) {
        while (turn <= count) {
          try (Lock lock = session.lock(lockPath)) {
            long value = Long.parseLong(session.get(counter).text()) + 1;
            sleep();
            set(session, lock, counter, value, turn);
            JsonObject line = line(turn);
            line.addProperty("token", lock.token());
            line.addProperty("value", value);
            write(line);
            turn++;
          }
        }
      } catch (ReportedException e) {
        // The next session repeats the turn.
      } catch (QuorateException e) {
        JsonObject line = line(turn);
        line.addProperty("error", e.reason().name());
        write(line);
      }
    }
  }

  private void set(Session session, Lock lock, String counter, long value, int turn) {
    try {
      session.transaction(t -> t.check(lock).set(counter, Long.toString(value)));
    } catch (QuorateException e) {
      JsonObject line = line(turn);
      line.addProperty("error", e.reason().name());
      line.addProperty("value", value);
      line.addProperty("maybe_applied", e.maybeApplied());
      write(line);
      throw new ReportedException();
    }
  }

  private void follow(String path, int count) {
    try (var watch = client.watch(path, initial(), withData())) {
      int written = 0;
      for (Event event : watch) {
        if (event.stat() == null) {
          continue;
        }
        var line = new JsonObject();
        line.addProperty("event", event.type().name().toLowerCase(Locale.ROOT));
        line.addProperty("path", event.path());
        line.addProperty("zxid", event.zxid());
        line.addProperty("data", event.text());
        write(line);
        written++;
        if (written == count) {
          return;
        }
      }
    }
  }

  private static JsonObject line(int turn) {
    var line = new JsonObject();
    line.addProperty("turn", turn);
    return line;
  }

  private synchronized void write(JsonObject line) {
    output.println(line);
  }

  private static void sleep() {
    try {
      Thread.sleep(50);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  /** A failure that was already written. */
  private static final class ReportedException extends RuntimeException {
    private static final long serialVersionUID = 1L;
  }
}
