package io.github.quorate.client;

import static io.github.quorate.client.Options.orCreate;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.testing.QuorateServer;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.extension.RegisterExtension;

@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class QuorateServerIT {
  @RegisterExtension final QuorateServer quorate = new QuorateServer();

  @Test
  void workerThatHasLostItsLockCannotWrite() {
    QuorateClient client = quorate.client();
    Lock lock = client.openSession(Duration.ofSeconds(10)).lock("/locks/report");
    Runnable work = () -> client.transaction(t -> t.check(lock).set("/report", "ok", orCreate()));
    work.run();

    quorate.endSessions();

    lock.lost().join();
    assertThrows(NoNodeException.class, work::run);
  }

  @Test
  void sessionsOfAllPagesEnd() {
    var sessions = new SessionCalls(new Calls(quorate.client().transport()));
    Stream.generate(() -> sessions.open(LONG)).limit(101).toList().forEach(CompletableFuture::join);
    quorate.endSessions();
    assertEquals(List.of(), quorate.client().sessionIds());
    assertThrows(SessionExpiredException.class, () -> quorate.client().endSession(7));
  }

  @Test
  void eachApiHasAnAddress() {
    assertEquals(
        3, Set.of(quorate.grpcAddress(), quorate.httpAddress(), quorate.zookeeperAddress()).size());
  }

  @Test
  void failedStartShowsTheLogOfTheServer() {
    var failure = assertThrows(IOException.class, new QuorateServer("--no-such-option")::start);
    assertTrue(failure.getMessage().contains("--no-such-option"), failure.getMessage());
  }

  @Test
  void killedJvmLeavesNoServer() throws Exception {
    Process jvm =
        new ProcessBuilder(
                System.getProperty("java.home") + "/bin/java",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                QuorateServerIT.class.getName())
            .start();
    assertEquals("ready", jvm.inputReader().readLine());
    ProcessHandle server = jvm.children().findAny().orElseThrow();
    assertTrue(server.info().command().isPresent());
    jvm.toHandle().destroyForcibly();
    // In a container without an init process, an ended orphan still counts as alive.
    until(() -> server.info().command().isEmpty());
  }

  public static void main(String... arguments) throws Exception {
    try (var server = new QuorateServer().start()) {
      System.out.println("ready");
      System.in.read();
    }
  }
}
