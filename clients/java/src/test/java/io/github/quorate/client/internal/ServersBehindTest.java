package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ServersBehindTest {
  private static final Duration WITHIN = Duration.ofSeconds(3);

  private final AtomicLong now = new AtomicLong();
  private final ServersBehind servers = new ServersBehind(now::get);

  private void receiveReplies(Duration gap) {
    for (int count = 0; count < 80; count++) {
      now.addAndGet(gap.toNanos());
      servers.record(1 + count % 2, /* isServing= */ true);
    }
  }

  private long secondsAgo(int seconds) {
    return now.get() - Duration.ofSeconds(seconds).toNanos();
  }

  @Test
  void repliesThatPauseAreNoBacklog() {
    receiveReplies(Duration.ofMillis(600));
    assertTrue(servers.hasOther(WITHIN));
  }

  @Test
  void replyThatWasUnderWayWhenTheStallBeganKeepsNoConnection() {
    receiveReplies(Duration.ofMillis(600));
    now.addAndGet(Duration.ofSeconds(2).toNanos());
    servers.recordAnsweredCall(secondsAgo(3));
    assertFalse(servers.hasOther(WITHIN));
    servers.recordAnsweredCall(secondsAgo(2));
    assertTrue(servers.hasOther(WITHIN));
  }

  @Test
  void backlogTakesTheConnectionUnlessACallOvertakesIt() {
    receiveReplies(Duration.ofMillis(100));
    servers.recordAnsweredCall(secondsAgo(4));
    assertFalse(servers.hasOther(WITHIN));
    servers.recordAnsweredCall(secondsAgo(2));
    assertTrue(servers.hasOther(WITHIN));
  }

  @Test
  void backlogTakesTheConnectionOnlyOnceAKeepAliveIsOverdue() {
    receiveReplies(Duration.ofMillis(100));
    servers.recordAnsweredKeepAlive(secondsAgo(4));
    assertFalse(servers.hasOther(WITHIN));
    servers.recordAnsweredKeepAlive(secondsAgo(2));
    assertTrue(servers.hasOther(WITHIN));
  }
}
