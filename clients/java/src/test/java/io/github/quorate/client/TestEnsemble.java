package io.github.quorate.client;

import static io.github.quorate.client.Waiting.patientClient;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.github.quorate.client.internal.ServerLog;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/** Servers on loopback, started by the program in the environment variable QUORATE_BIN. */
final class TestEnsemble implements AutoCloseable {
  private final Path directory;
  private final Process process;
  private final List<JsonObject> servers = new ArrayList<>();

  private TestEnsemble(Path directory, Process process) {
    this.directory = directory;
    this.process = process;
  }

  static TestEnsemble start(int servers) throws IOException {
    String program = System.getenv("QUORATE_BIN");
    Assumptions.assumeTrue(program != null, "QUORATE_BIN is not set");
    Path directory = Files.createTempDirectory("quorate-java");
    int port = Ports.freePorts(10 * servers);
    var builder =
        new ProcessBuilder(
                program,
                "dev-cluster",
                "--servers=" + servers,
                "--data-dir=" + directory,
                "--base-port=" + port,
                "--zookeeper-port=" + (port + 3),
                "--print-addresses=json")
            .redirectError(directory.resolve("dev-cluster.log").toFile());
    // A busy machine must not cause elections.
    builder.environment().put("QUORATE_SYNC_LIMIT_MS", "10000");
    Process process = builder.start();
    var ensemble = new TestEnsemble(directory, process);
    var output = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));
    var addresses = new Gson().fromJson(output.readLine(), JsonArray.class);
    addresses.forEach(server -> ensemble.servers.add(server.getAsJsonObject()));
    return ensemble;
  }

  /** Returns the gRPC addresses of all servers. */
  String[] addresses() {
    return servers.stream().map(server -> server.get("grpc").getAsString()).toArray(String[]::new);
  }

  QuorateClient connect() {
    return patientClient().addresses(addresses()).build();
  }

  /** Kills the leader without a warning. */
  void killLeader() {
    int leader = leaderId();
    JsonObject server =
        servers.stream()
            .filter(each -> each.get("server_id").getAsInt() == leader)
            .findAny()
            .orElseThrow();
    kill(servers.indexOf(server));
  }

  /** Kills the server with this index in {@link #addresses} without a warning. */
  void kill(int index) {
    JsonObject server = servers.remove(index);
    ProcessHandle.of(server.get("pid").getAsLong()).ifPresent(ProcessHandle::destroyForcibly);
  }

  private int leaderId() {
    var uri = URI.create("http://" + servers.get(0).get("http").getAsString() + "/v1/cluster");
    try {
      HttpResponse<String> response =
          HttpClient.newHttpClient()
              .send(HttpRequest.newBuilder(uri).build(), HttpResponse.BodyHandlers.ofString());
      JsonElement leader = new Gson().fromJson(response.body(), JsonObject.class).get("leader_id");
      return leader.getAsInt();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Starts the killed servers again. */
  void restartKilled() throws IOException, InterruptedException {
    new ProcessBuilder("sh", "-c", "kill -USR1 " + process.pid()).start().waitFor();
  }

  @Override
  public void close() throws IOException, InterruptedException {
    process.destroy();
    process.waitFor();
    List<String> logged = new ArrayList<>();
    try (DirectoryStream<Path> logs = Files.newDirectoryStream(directory, "*.log")) {
      for (Path log : logs) {
        // Unlike `readAllLines`, this accepts a character that a kill has cut.
        logged.addAll(new String(Files.readAllBytes(log), UTF_8).lines().toList());
      }
    }
    try (Stream<Path> files = Files.walk(directory)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    }
    ServerLog.check(logged);
  }
}
