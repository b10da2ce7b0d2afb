package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class AttemptFailureTest {
  private static AttemptFailure failure(Reason reason, @Nullable Boolean statedMaybeApplied) {
    return new AttemptFailure(new Failure(reason, ""), statedMaybeApplied);
  }

  @ParameterizedTest
  @EnumSource(
      value = Reason.class,
      names = {"THROTTLED", "UNAVAILABLE", "CONNECTION_LOST"})
  void callIsSentAgainOnlyIfThatIsHarmless(Reason reason) {
    assertTrue(failure(reason, null).allowsRetry(/* isRepeatable= */ true, /* failFast= */ false));
    assertFalse(failure(reason, true).allowsRetry(false, false));
    assertTrue(failure(reason, false).allowsRetry(false, false));
  }

  @ParameterizedTest
  @EnumSource(
      value = Reason.class,
      mode = EnumSource.Mode.EXCLUDE,
      names = {"THROTTLED", "UNAVAILABLE", "CONNECTION_LOST", "UNREACHABLE"})
  void otherFailuresAreFinal(Reason reason) {
    assertFalse(failure(reason, false).allowsRetry(true, false));
  }

  @Test
  void unreachableEnsembleIsTriedAgainUnlessFailFast() {
    assertTrue(failure(Reason.UNREACHABLE, null).allowsRetry(false, false));
    assertFalse(failure(Reason.UNREACHABLE, null).allowsRetry(true, true));
  }

  @Test
  void statementOfTheServerDecidesWhetherAWriteIsInDoubt() {
    assertTrue(failure(Reason.UNAVAILABLE, null).leavesWriteInDoubt());
    assertFalse(failure(Reason.UNAVAILABLE, false).leavesWriteInDoubt());
    assertFalse(failure(Reason.NODE_EXISTS, null).leavesWriteInDoubt());
    assertEquals(true, failure(Reason.THROTTLED, true).leavesWriteInDoubt());
  }
}
