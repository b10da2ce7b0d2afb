package io.github.quorate.client.internal;

import com.google.protobuf.Message;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Makes calls with common settings.
 *
 * @param options options of each call
 * @param ids numbers the writes; null if writes have no request ids, and are not sent again
 * @param timeout time limit of each call, including the time to connect and to wait
 * @param isBlocking whether futures are only waited for, and get no callbacks of users. The network
 *     thread then completes them itself
 */
public record Calls(
    Transport transport,
    RequestOptions options,
    @Nullable RequestIds ids,
    Duration timeout,
    boolean isBlocking) {

  /** Upper bound of time limits, so that times do not overflow. */
  private static final Duration TIMEOUT_MAX = Duration.ofDays(365);

  /** Limits the timeout. */
  public Calls {
    timeout = timeout.compareTo(TIMEOUT_MAX) < 0 ? timeout : TIMEOUT_MAX;
  }

  public Calls(Transport transport) {
    this(
        transport,
        RequestOptions.getDefaultInstance(),
        RequestIds.forClient(),
        transport.settings().requestTimeout(),
        /* isBlocking= */ false);
  }

  /** Leaves out the options: they contain the session's secret. */
  @Override
  public String toString() {
    return "Calls[timeout=" + timeout + "]";
  }

  public Calls withOptions(RequestOptions newOptions) {
    return new Calls(transport, newOptions, ids, timeout, isBlocking);
  }

  public Calls withIds(@Nullable RequestIds newIds) {
    return new Calls(transport, options, newIds, timeout, isBlocking);
  }

  public Calls withTimeout(Duration newTimeout) {
    return new Calls(transport, options, ids, newTimeout, isBlocking);
  }

  /** Returns the same calls for a thread that only waits for their futures. */
  public Calls blocking() {
    return new Calls(transport, options, ids, timeout, /* isBlocking= */ true);
  }

  /** Makes a call. Cancelling the future cancels the call. */
  public <Q extends Message, R, T> CompletableFuture<T> call(
      Rpc<Q, R> rpc, Function<RequestOptions, Q> request, Function<R, T> result) {
    return collect(rpc, request, responses -> result.apply(responses.get(0)));
  }

  /**
   * Whether a future is a write that may have taken effect, or may still do so, although the caller
   * has cancelled it.
   */
  public static boolean isInDoubt(CompletableFuture<?> call) {
    return call instanceof RetryingCall<?, ?, ?> write && write.isInDoubt();
  }

  /** Makes a call with several responses. */
  public <Q extends Message, R, T> CompletableFuture<T> collect(
      Rpc<Q, R> rpc, Function<RequestOptions, Q> request, Function<List<R>, T> result) {
    ConnectionManager connections = transport.connections().forCalls();
    return new RetryingCall<>(this, connections, rpc, request, /* poll= */ null, result).start();
  }

  /** Makes a call that waits for an event. It counts as a stream of its connection. */
  public <Q extends Message, R, T> CompletableFuture<T> poll(
      Rpc<Q, R> rpc, Function<RequestOptions, Q> request, LongPoll<R> poll, Function<R, T> result) {
    ConnectionManager leased = transport.connections().lease();
    Calls patient = withTimeout(timeout.plus(poll.time()));
    var call =
        new RetryingCall<Q, R, T>(
            patient, leased, rpc, request, poll, all -> result.apply(all.get(0)));
    call.whenComplete((done, failure) -> transport.connections().release(leased));
    return call.start();
  }
}
