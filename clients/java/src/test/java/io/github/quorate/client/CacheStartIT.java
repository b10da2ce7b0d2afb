package io.github.quorate.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.quorate.client.internal.FakeServer;
import io.github.quorate.client.internal.proto.WatchProto;
import io.github.quorate.client.internal.proto.WatchProto.EventType;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreated;
import io.github.quorate.client.internal.proto.WatchProto.WatchEvents;
import io.github.quorate.client.internal.proto.WatchProto.WatchItem;
import io.github.quorate.client.internal.proto.WatchProto.WatchRequest;
import io.github.quorate.client.internal.proto.WatchProto.WatchResponse;
import io.github.quorate.client.internal.proto.WatchProto.WatchSynced;
import io.github.quorate.client.internal.proto.WatchServiceGrpc.WatchServiceImplBase;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The time limit of a cache's start ends only a load that makes no progress. */
@Execution(ExecutionMode.CONCURRENT)
class CacheStartIT {
  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(6);
  private static final Duration PAUSE = Duration.ofMillis(100);

  /** Sends children with pauses. Then it breaks the first streams, and completes later ones. */
  private static final class SlowStates extends WatchServiceImplBase {
    private final int children;
    private final AtomicInteger breaksLeft;

    SlowStates(int children, int breaks) {
      this.children = children;
      this.breaksLeft = new AtomicInteger(breaks);
    }

    @Override
    public StreamObserver<WatchRequest> watch(StreamObserver<WatchResponse> reply) {
      new Thread(() -> sendState(reply)).start();
      return new StreamObserver<>() {
        @Override
        public void onNext(WatchRequest request) {}

        @Override
        public void onError(Throwable cause) {}

        @Override
        public void onCompleted() {}
      };
    }

    private void sendState(StreamObserver<WatchResponse> reply) {
      send(reply, WatchItem.newBuilder().setCreated(WatchCreated.newBuilder().setZxid(5)));
      for (int child = 0; child < children; child++) {
        var event = WatchProto.Event.newBuilder().setType(EventType.EVENT_TYPE_CREATED);
        var events = WatchEvents.newBuilder().addEvents(event.setPath("/a/" + child));
        send(reply, WatchItem.newBuilder().setEvents(events));
        LockSupport.parkNanos(PAUSE.toNanos());
      }
      if (breaksLeft.getAndDecrement() <= 0) {
        send(reply, WatchItem.newBuilder().setSynced(WatchSynced.newBuilder().setZxid(5)));
      } else {
        reply.onError(Status.UNAVAILABLE.asRuntimeException());
      }
    }

    private static void send(StreamObserver<WatchResponse> reply, WatchItem.Builder item) {
      reply.onNext(WatchResponse.newBuilder().addItems(item).build());
    }
  }

  private static QuorateClient connect(FakeServer server) {
    var builder = Waiting.patientClient().addresses(server.address().toString());
    return builder.requestTimeout(REQUEST_TIMEOUT).build();
  }

  @Test
  void stateMayTakeLongerThanACallWhileItKeepsArriving() throws IOException {
    try (var server = new FakeServer(List.of(), new SlowStates(70, /* breaks= */ 0));
        var client = connect(server);
        var cache = client.cacheChildren("/a")) {
      assertEquals(70, cache.all().size());
    }
  }

  @Test
  void longStateMayBeginAgainAfterAFailover() throws IOException {
    try (var server = new FakeServer(List.of(), new SlowStates(70, /* breaks= */ 1));
        var client = connect(server);
        var cache = client.cacheChildren("/a")) {
      assertEquals(70, cache.all().size());
    }
  }

  @Test
  void startFailsIfTheStateAlwaysBreaksOff() throws IOException {
    try (var server = new FakeServer(List.of(), new SlowStates(3, Integer.MAX_VALUE));
        var client = connect(server)) {
      assertThrows(QuorateException.class, () -> client.cacheChildren("/a"));
    }
  }
}
