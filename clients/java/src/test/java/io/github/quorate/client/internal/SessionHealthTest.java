package io.github.quorate.client.internal;

import static io.github.quorate.client.ConnectionState.CONNECTED;
import static io.github.quorate.client.ConnectionState.LOST;
import static io.github.quorate.client.ConnectionState.RECONNECTED;
import static io.github.quorate.client.ConnectionState.SUSPENDED;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.ConnectionState;
import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SessionHealthTest {
  private long now;
  private final List<ConnectionState> states = new ArrayList<>();
  private final SessionHealth health =
      new SessionHealth(
          () -> now, 0, Duration.ofNanos(10), Duration.ofNanos(1), states::add, cause -> {});

  @Test
  void brokenConnectionSuspendsTheSession() {
    assertEquals(CONNECTED, health.state());
    health.onBreak();
    health.extendUntil(15);
    health.extendUntil(16);
    assertEquals(List.of(SUSPENDED, RECONNECTED), states);
  }

  @Test
  void silentSessionIsLostAtItsTimeout() {
    CompletableFuture<Void> loss = health.loss();
    now = 9;
    assertEquals(CONNECTED, health.state());
    now = 10;
    assertEquals(LOST, health.state());
    assertTrue(loss.isCompletedExceptionally());
    assertFalse(health.hasEnded());
  }

  @Test
  void lostSessionCanTurnOutToBeAlive() {
    now = 10;
    health.check();
    health.extendUntil(20);
    assertEquals(List.of(LOST, RECONNECTED), states);
    assertFalse(health.loss().isDone());
  }

  @Test
  void lateReplyToAnEarlierKeepAliveChangesNothing() {
    health.extendUntil(20);
    health.onBreak();
    now = 15;
    health.extendUntil(12);
    assertEquals(SUSPENDED, health.state());
    assertEquals(5, health.check().toNanos());
  }

  @Test
  void endIsFinal() {
    health.onEnd(new Failure(Reason.SESSION_EXPIRED, ""));
    health.extendUntil(20);
    health.onBreak();
    assertEquals(List.of(LOST), states);
    assertTrue(health.hasEnded());
  }
}
