package io.github.quorate.client.internal;

import java.time.Duration;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * How a call waits for an event. The server's silence during the wait is no stall.
 *
 * @param time maximum wait, in addition to the time limit of the call
 * @param isAwaited null if the server waits, and then sends its only response. Otherwise the server
 *     streams states, the first one at once. The result is the first state that passes this test,
 *     or after the wait one that does not. The network thread runs the test
 */
public record LongPoll<R>(Duration time, @Nullable Predicate<R> isAwaited) {}
