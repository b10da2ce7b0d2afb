package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class TokenSourceTest {
  private volatile long now;
  private volatile String text = "first";
  private final TokenSource tokens = new TokenSource(() -> text, () -> now, Runnable::run);

  @Test
  void functionIsCalledAgainAfterAMinute() {
    assertEquals("first", tokens.current().text());
    text = "second";
    now += TokenSource.AGE_MAX_NANOS - 1;
    assertEquals("first", tokens.current().text());
    now++;
    tokens.current();
    assertEquals("second", tokens.current().text());
  }

  @Test
  void slowFunctionDelaysNoCallThatHasAToken() throws InterruptedException {
    var started = new CountDownLatch(1);
    var finish = new CountDownLatch(1);
    var slow =
        new TokenSource(
            () -> {
              if (now > 0) {
                started.countDown();
                awaitLatch(finish);
              }
              return text;
            },
            () -> now,
            task -> new Thread(task).start());
    Token first = slow.current();
    now = TokenSource.AGE_MAX_NANOS;
    text = "second";
    assertEquals(first, slow.current());
    started.await();
    assertEquals(first, slow.current());
    finish.countDown();
    assertTrue(slow.tryReplace(first));
  }

  private static void awaitLatch(CountDownLatch latch) {
    try {
      latch.await();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  @Test
  void exceptionOfTheFunctionIsNotShown() {
    var failing =
        new TokenSource(
            () -> {
              throw new IllegalStateException("secret");
            },
            () -> now,
            Runnable::run);
    var failure = assertThrows(QuorateException.class, failing::current);
    assertEquals(Reason.AUTH_FAILED, failure.reason());
    assertFalse(failure.getMessage().contains("secret"), failure.getMessage());
  }

  @Test
  void rejectedTokenIsReplacedAtOnce() {
    Token rejected = tokens.current();
    assertFalse(tokens.tryReplace(rejected));
    text = "second";
    assertTrue(tokens.tryReplace(rejected));
    assertEquals("second", tokens.current().text());
  }

  @Test
  void functionIsCalledAgainIfItBeganBeforeTheRejection() throws InterruptedException {
    var calls = new AtomicInteger();
    var started = new CountDownLatch(1);
    var finish = new CountDownLatch(1);
    var credentials =
        new Credentials(
            () -> {
              int call = calls.incrementAndGet();
              if (call == 2) {
                started.countDown();
                awaitLatch(finish);
              }
              return call <= 2 ? "first" : "second";
            },
            null);
    Token first = credentials.token();
    // Calls the function in another thread.
    credentials.awaitOtherToken(first, Runnable::run);
    started.await();
    CompletableFuture<Boolean> isReplaced = credentials.awaitOtherToken(first, Runnable::run);
    finish.countDown();
    assertTrue(isReplaced.join());
  }

  @Test
  void emptyTokenDoesNotReplaceTheLastOne() {
    Token last = tokens.current();
    text = "";
    assertFalse(tokens.tryReplace(last));
  }

  @Test
  void tokenFileCanHaveByteOrderMark() {
    text = "\uFEFFabc\r\n";
    assertEquals("abc", tokens.current().text());
  }

  @Test
  void malformedTokenIsNotShown() {
    text = "Bearer secret";
    var failure = assertThrows(QuorateException.class, tokens::current);
    assertEquals(Reason.AUTH_FAILED, failure.reason());
    assertFalse(failure.getMessage().contains("secret"), failure.getMessage());
    assertEquals("Token", new Token("secret").toString());
  }
}
