package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;

import io.github.quorate.client.ConnectionState;
import io.github.quorate.client.Failure;
import io.github.quorate.client.NoNodeException;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;

/** The causes that {@link SessionHealth} gives for losses. */
class LossCauseTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(4);
  private static final Duration CHECK_INTERVAL = Duration.ofMillis(400);
  private static final Failure ENDED = new Failure(Reason.SESSION_EXPIRED, "ended");
  private static final Failure NO_LEADER = new Failure(Reason.UNAVAILABLE, "no leader");
  private static final String SILENCE = "no server answered for 4.0 s";
  private static final String PAUSE = "this process did not run for 6.8 s";

  private long now;
  private final List<String> causes = new ArrayList<>();
  private final SessionHealth health =
      new SessionHealth(() -> now, 0, TIMEOUT, CHECK_INTERVAL, state -> {}, causes::add);

  /** Lets time pass with punctual checks. */
  private void run(Duration time) {
    for (long i = 0; i < time.dividedBy(CHECK_INTERVAL); i++) {
      now += CHECK_INTERVAL.toNanos();
      health.checkClock();
      health.check();
    }
  }

  /** Lets time pass so that the next check is 6.8 s late. */
  private void pause() {
    now += Duration.ofMillis(7_200).toNanos();
  }

  private String messageOfLoss() {
    QuorateException loss = TestCalls.failure(health.loss());
    assertEquals(Reason.SESSION_EXPIRED, loss.reason());
    return loss.failure().message();
  }

  @Test
  void silenceIsReportedOnce() {
    health.onKeepAliveFailure(new Failure(Reason.TIMEOUT, "no reply"));
    health.onKeepAliveFailure(new Failure(Reason.UNREACHABLE, "no connection"));
    run(TIMEOUT.multipliedBy(2));
    health.onEnd(ENDED);
    assertEquals(List.of(SILENCE), causes);
    assertEquals("the session may have expired: " + SILENCE, messageOfLoss());
  }

  @Test
  void refusalOutlastsALaterTimeout() {
    health.onKeepAliveFailure(NO_LEADER);
    health.onKeepAliveFailure(new Failure(Reason.TIMEOUT, "no reply"));
    run(TIMEOUT);
    assertEquals(List.of("a server refused its keep-alives for 4.0 s: no leader"), causes);
  }

  @Test
  void pauseIsFoundBeforeTheNextCheckOfTheClock() {
    pause();
    assertEquals("the session may have expired: " + PAUSE, messageOfLoss());
    assertEquals(List.of(PAUSE), causes);
  }

  @Test
  void pauseIsTheCauseIfAServerReportsTheExpiryFirst() {
    pause();
    health.onEnd(ENDED);
    assertEquals("the session has expired: " + PAUSE, messageOfLoss());
    assertEquals(List.of(PAUSE), causes);
  }

  @Test
  void pauseIsTheCauseIfALockFindsItsZnodeDeletedFirst() {
    pause();
    QuorateException lost = health.withLossCause(QuorateException.of(Reason.NO_NODE, "deleted"));
    assertInstanceOf(NoNodeException.class, lost);
    assertEquals("deleted: " + PAUSE, lost.failure().message());
    assertEquals(List.of(PAUSE), causes);
  }

  @Test
  void replyThatHasWaitedForTheEndOfAPauseDoesNotEraseIt() {
    run(CHECK_INTERVAL);
    long sentAt = now;
    pause();
    health.extendUntil(sentAt + TIMEOUT.toNanos());
    health.check();
    assertEquals(List.of(PAUSE), causes);
  }

  @Test
  void eachLossHasItsOwnCause() {
    health.onKeepAliveFailure(NO_LEADER);
    pause();
    health.check();
    health.extendUntil(now + TIMEOUT.toNanos());
    assertEquals(ConnectionState.RECONNECTED, health.state());
    var deleted = QuorateException.of(Reason.NO_NODE, "deleted");
    assertSame(deleted, health.withLossCause(deleted));
    run(TIMEOUT);
    assertEquals(List.of(PAUSE, SILENCE), causes);
  }

  @Test
  void silenceAfterAnEndInTimeIsNoCause() {
    health.onEnd(ENDED);
    run(TIMEOUT.multipliedBy(2));
    assertEquals(List.of("a server reported that it has ended"), causes);
    assertEquals("ended", messageOfLoss());
    var expired = QuorateException.of(ENDED);
    assertSame(expired, health.withLossCause(expired));
  }

  @Test
  void closingReportsNothing() {
    pause();
    health.onEnd(new Failure(Reason.CLOSED, "closed"));
    assertEquals(ConnectionState.LOST, health.state());
    assertEquals(List.of(), causes);
  }

  @Test
  void durationHasADecimalPointInEveryLocale() {
    Locale original = Locale.getDefault(Locale.Category.FORMAT);
    Locale.setDefault(Locale.Category.FORMAT, Locale.GERMANY);
    try {
      run(TIMEOUT);
    } finally {
      Locale.setDefault(Locale.Category.FORMAT, original);
    }
    assertEquals(List.of(SILENCE), causes);
  }
}
