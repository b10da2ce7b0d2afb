package io.github.quorate.client;

import static io.github.quorate.client.Options.atTime;
import static io.github.quorate.client.Options.atZxid;
import static io.github.quorate.client.Waiting.patientClient;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.Any;
import com.google.rpc.ErrorInfo;
import io.github.quorate.client.Options.TreeOption;
import io.github.quorate.client.internal.FakeServer;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeResponse;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Trees of the past at servers that fail. */
class PastTreeTest {
  /** What a server does with one attempt. */
  private interface Answer extends Consumer<StreamObserver<StreamTreeResponse>> {}

  /** Gives its answers in order, and then repeats the last one. */
  private static final class Server extends FakeServer {
    final List<StreamTreeRequest> trees = new CopyOnWriteArrayList<>();
    private final List<Answer> answers;

    Server(Answer... answers) throws IOException {
      super(List.of());
      this.answers = List.of(answers);
    }

    QuorateClient connect() {
      return patientClient().addresses(address().toString()).build();
    }

    @Override
    public void streamTree(StreamTreeRequest request, StreamObserver<StreamTreeResponse> reply) {
      int index = Math.min(trees.size(), answers.size() - 1);
      trees.add(request);
      answers.get(index).accept(reply);
    }
  }

  /** Returns a response of a server at zxid 100. */
  private static StreamTreeResponse.Builder response(String... paths) {
    var response = StreamTreeResponse.newBuilder();
    response.getHeaderBuilder().setClusterId(1).setServerId(1).setZxid(100);
    for (String path : paths) {
      response.addNodesBuilder().setPath(path);
    }
    return response;
  }

  private static Answer completesWith(StreamTreeResponse.Builder response) {
    return reply -> {
      reply.onNext(response.build());
      reply.onCompleted();
    };
  }

  private static Answer failsWith(Reason reason) {
    var info = ErrorInfo.newBuilder().setDomain("quorate").setReason(reason.name()).build();
    var status = com.google.rpc.Status.newBuilder().setCode(Status.Code.UNKNOWN.value());
    status.addDetails(Any.pack(info));
    return reply -> reply.onError(StatusProto.toStatusRuntimeException(status.build()));
  }

  private static Answer sendsNoZnodesAndFailsWith(Reason reason) {
    return reply -> {
      reply.onNext(response().setAtZxid(5).build());
      failsWith(reason).accept(reply);
    };
  }

  /** Reads the tree at this point, and expects one attempt for each answer. */
  private static Failure failureOf(TreeOption point, Answer... answers) throws IOException {
    try (var server = new Server(answers);
        var client = server.connect()) {
      var failed = assertThrows(QuorateException.class, () -> client.tree("/a", point));
      assertEquals(answers.length, server.trees.size());
      return failed.failure();
    }
  }

  @Test
  void missingRootFollowsAResponseWithoutZnodes() throws IOException {
    Failure failure = failureOf(atZxid(5), sendsNoZnodesAndFailsWith(Reason.NO_NODE));
    assertEquals(Reason.NO_NODE, failure.reason());
  }

  @Test
  void failureBeforeTheRootIsRetried() throws IOException {
    Answer first = sendsNoZnodesAndFailsWith(Reason.UNAVAILABLE);
    Answer second = sendsNoZnodesAndFailsWith(Reason.NO_NODE);
    assertEquals(Reason.NO_NODE, failureOf(atZxid(5), first, second).reason());
  }

  @Test
  void compactedHistoryIsNotRetried() throws IOException {
    assertEquals(Reason.COMPACTED, failureOf(atZxid(5), failsWith(Reason.COMPACTED)).reason());
  }

  @Test
  void treeWithoutRootAndErrorViolatesTheProtocol() throws IOException {
    Failure failure = failureOf(atZxid(5), completesWith(response().setAtZxid(5)));
    assertEquals(Reason.PROTOCOL, failure.reason());
  }

  @Test
  void newestZxidIsKept() throws IOException {
    try (var server = new Server(completesWith(response("/a").setZxid(0).setAtZxid(0)));
        var client = server.connect()) {
      client.tree("/a", atZxid(0));
      client.tree("/a", atZxid(0));
      assertEquals(100, server.trees.get(1).getOptions().getMinZxid().getZxid());
    }
  }

  @Test
  void zxidAndTimeTogetherAreTheCallersError() throws IOException {
    try (var server = new Server(completesWith(response("/a")));
        var client = server.connect()) {
      assertThrows(
          IllegalArgumentException.class,
          () -> client.tree("/a", atZxid(0), atTime(Instant.EPOCH)));
    }
  }
}
