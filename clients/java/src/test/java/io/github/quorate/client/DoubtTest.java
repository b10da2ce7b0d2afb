package io.github.quorate.client;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Any;
import com.google.rpc.ErrorInfo;
import io.github.quorate.client.internal.FakeServer;
import io.github.quorate.client.internal.FakeSessions;
import io.github.quorate.client.internal.proto.CommonProto.ErrorReason;
import io.github.quorate.client.internal.proto.SessionProto.SessionState;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.GetRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiResponse;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Writes whose first attempt is in doubt, and whose second attempt is refused. */
class DoubtTest {
  /** Refuses the second attempt at the first creation, and all transactions. It has no znodes. */
  private static final class Server extends FakeServer {
    final AtomicInteger transactions = new AtomicInteger();
    final AtomicInteger searches = new AtomicInteger();

    Server(Reason refusal) throws IOException {
      super(
          List.<Consumer<StreamObserver<CreateResponse>>>of(
              failure(Status.UNAVAILABLE), reply -> refuse(reply, refusal), SUCCESS),
          new FakeSessions(SessionState.SESSION_STATE_ALIVE));
    }

    QuorateClient connect() {
      return patientClient().addresses(address().toString()).build();
    }

    @Override
    public void multi(MultiRequest request, StreamObserver<MultiResponse> reply) {
      if (transactions.incrementAndGet() == 1) {
        refuse(reply, Reason.UNAVAILABLE);
        return;
      }
      var failed = MultiResponse.newBuilder();
      failed.addResultsBuilder().getErrorBuilder().setReason(ErrorReason.ERROR_REASON_NODE_EXISTS);
      send(reply, failed.build());
    }

    @Override
    public void get(GetRequest request, StreamObserver<GetResponse> reply) {
      refuse(reply, Reason.NO_NODE);
    }

    @Override
    public void delete(DeleteRequest request, StreamObserver<DeleteResponse> reply) {
      send(reply, DeleteResponse.getDefaultInstance());
    }

    @Override
    public void listChildren(
        ListChildrenRequest request, StreamObserver<ListChildrenResponse> reply) {
      searches.incrementAndGet();
      send(reply, ListChildrenResponse.getDefaultInstance());
    }
  }

  private static <R> void send(StreamObserver<R> reply, R response) {
    reply.onNext(response);
    reply.onCompleted();
  }

  private static void refuse(StreamObserver<?> reply, Reason reason) {
    var info = ErrorInfo.newBuilder().setDomain("quorate").setReason(reason.name()).build();
    var status = com.google.rpc.Status.newBuilder().setCode(Status.Code.UNKNOWN.value());
    reply.onError(StatusProto.toStatusRuntimeException(status.addDetails(Any.pack(info)).build()));
  }

  @Test
  void failedTransactionStaysInDoubt() throws IOException {
    try (var server = new Server(Reason.NODE_EXISTS);
        var client = server.connect()) {
      Consumer<Transaction> create = change -> change.create("/a", "");
      assertTrue(
          assertThrows(NodeExistsException.class, () -> client.transaction(create)).maybeApplied());
      assertFalse(
          assertThrows(NodeExistsException.class, () -> client.transaction(create)).maybeApplied());
    }
  }

  @Test
  void updateDoesNotRepeatACreationInDoubt() throws IOException {
    try (var server = new Server(Reason.NODE_EXISTS);
        var client = server.connect()) {
      assertTrue(
          assertThrows(NodeExistsException.class, () -> client.update("/a", text -> "x"))
              .maybeApplied());
    }
  }

  @Test
  void contenderSearchesBeforeItRepeatsACreationInDoubt() throws IOException {
    try (var server = new Server(Reason.NO_PARENT);
        var client = server.connect();
        Session session = client.openSession(LONG)) {
      new Contender(session, "/lock").join(Limits.until(new CompletableFuture<>()));
      assertEquals(1, server.searches.get());
    }
  }
}
