package io.github.quorate.client.internal;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** An RPC with one request. */
final class UnaryCall<R> implements StreamObserver<R> {
  private final CompletableFuture<Void> end = new CompletableFuture<>();
  private final Consumer<R> onResponse;

  private UnaryCall(Consumer<R> onResponse) {
    this.onResponse = onResponse;
  }

  /**
   * Sends a request. The future is complete after the last response, or fails with the status.
   * Cancelling it cancels the RPC.
   *
   * @param timeout time limit for the server. The caller needs a timer of its own
   */
  static <Q, R> CompletableFuture<Void> send(
      Channel channel,
      MethodDescriptor<Q, R> method,
      Q request,
      Duration timeout,
      Consumer<R> onResponse) {
    CallOptions options =
        CallOptions.DEFAULT.withDeadlineAfter(timeout.toNanos(), TimeUnit.NANOSECONDS);
    ClientCall<Q, R> rpc = channel.newCall(method, options);
    var call = new UnaryCall<>(onResponse);
    ClientCalls.asyncServerStreamingCall(rpc, request, call);
    call.end.whenComplete(
        (done, failure) -> {
          if (call.end.isCancelled()) {
            rpc.cancel("the client does not wait for the reply", null);
          }
        });
    return call.end;
  }

  @Override
  public void onNext(R response) {
    onResponse.accept(response);
  }

  @Override
  public void onError(Throwable failure) {
    end.completeExceptionally(failure);
  }

  @Override
  public void onCompleted() {
    end.complete(null);
  }
}
