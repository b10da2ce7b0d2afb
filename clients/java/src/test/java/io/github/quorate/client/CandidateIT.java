package io.github.quorate.client;

import static io.github.quorate.client.Options.withAcl;
import static io.github.quorate.client.Ports.freeAddress;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.parallel.ExecutionMode.CONCURRENT;

import io.github.quorate.client.testing.QuorateServer;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class CandidateIT {
  private static final String PATH = "/leaders/cron";

  @RegisterExtension final QuorateServer quorate = new QuorateServer();
  private final BlockingQueue<Lock> terms = new LinkedBlockingQueue<>();
  private final BlockingQueue<Optional<Failure>> reasons = new LinkedBlockingQueue<>();
  private Thread caller;

  private FutureTask<Void> start(Candidate candidate, Session.LeaderWork<?> work) {
    var running =
        new FutureTask<Void>(
            () -> {
              candidate.onStandAgain(reasons::add).run(work);
              return null;
            });
    caller = new Thread(running);
    caller.start();
    return running;
  }

  private void leadUntilInterrupted(Lock lock) {
    terms.add(lock);
    assertThrows(InterruptedException.class, () -> Thread.sleep(Long.MAX_VALUE));
  }

  private static void assertClosed(FutureTask<Void> running) {
    var failure =
        (QuorateException) assertThrows(ExecutionException.class, running::get).getCause();
    assertEquals(Reason.CLOSED, failure.reason());
  }

  @Test
  @Execution(CONCURRENT)
  void standsAgainAfterALossUntilItIsClosed() throws Exception {
    Candidate candidate = quorate.client().candidate(PATH).data("host-7");
    var running = start(candidate, this::leadUntilInterrupted);
    long first = terms.take().token();
    quorate.endSessions();
    assertTrue(reasons.take().isPresent());
    assertTrue(terms.take().token() > first);
    assertEquals("host-7", quorate.client().leader(PATH).orElseThrow().text());
    candidate.close();
    assertEquals(List.of(), quorate.client().sessionIds());
    running.get();
  }

  @Test
  @Execution(CONCURRENT)
  void onlyAnErrorOfALeaderEndsIt() throws Exception {
    QuorateClient client = quorate.client();
    var error = QuorateException.of(Reason.TIMEOUT, "of the work");
    var running =
        start(
            client.candidate(PATH),
            lock -> {
              terms.add(lock);
              if (terms.size() == 2) {
                client.delete(lock.path());
              }
              if (terms.size() > 1) {
                throw error;
              }
            });
    assertSame(error, assertThrows(ExecutionException.class, running::get).getCause());
    assertEquals(Optional.empty(), reasons.take());
    assertEquals(Reason.NO_NODE, reasons.take().orElseThrow().reason());
    assertEquals(Optional.empty(), client.leader(PATH));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Execution(CONCURRENT)
  void standsAgainAfterItHasLostItsPlace(boolean hasData) throws Exception {
    QuorateClient client = quorate.client();
    Lock other = client.openSession(LONG).lock(PATH);
    Candidate candidate = client.candidate(PATH);
    var running = start(hasData ? candidate.data("x") : candidate, this::leadUntilInterrupted);
    client.endSession(client.get(awaitPlace(other)).stat().ephemeralOwner());
    assertTrue(reasons.take().isPresent());
    client.delete(awaitPlace(other));
    other.close();
    terms.take();
    caller.interrupt();
    assertClosed(running);
    assertEquals(Optional.empty(), client.leader(PATH));
  }

  private String awaitPlace(Lock holder) throws InterruptedException {
    until(() -> quorate.client().children(PATH).size() == 2);
    return quorate.client().children(PATH).stream()
        .map(child -> PATH + "/" + child.name())
        .filter(path -> !path.equals(holder.path()))
        .findAny()
        .orElseThrow();
  }

  @Test
  @Execution(CONCURRENT)
  void outlastsAnOutageAtTheStartAndLeadsUntilItsWorkReturns() throws Exception {
    String address = freeAddress();
    try (var late = new QuorateServer("--grpc", address);
        var client = patientClient().addresses(address).failFast().build()) {
      var running =
          start(
              client.candidate(PATH),
              lock -> {
                leadUntilInterrupted(lock);
                assertTrue(late.client().leader(PATH).isPresent());
              });
      assertEquals(Reason.UNREACHABLE, reasons.take().orElseThrow().reason());
      late.start();
      terms.take();
      client.close();
      assertClosed(running);
      assertClosed(start(client.candidate(PATH), terms::add));
    }
  }

  @Test
  @Execution(CONCURRENT)
  void endsIfWaitingCannotHelp() {
    QuorateClient client = quorate.client();
    client.create("/closed", "", withAcl(Acl.readOnly()));
    assertThrows(NoAuthException.class, () -> client.candidate("/closed").run(terms::add));
    var failure = assertThrows(QuorateException.class, () -> client.candidate("x").run(terms::add));
    assertEquals(Reason.INVALID_PATH, failure.reason());
  }
}
