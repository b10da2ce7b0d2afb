package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.ByteString;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.GetRequest;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Calls to a {@link FakeServer}. */
final class TestCalls {
  private TestCalls() {}

  static CompletableFuture<String> create(Transport transport) {
    return create(new Calls(transport));
  }

  static CompletableFuture<String> create(Calls calls) {
    return create(calls, 0);
  }

  /** Makes a write with this much data. The result is the path in the reply. */
  static CompletableFuture<String> create(Calls calls, int bytes) {
    var request =
        CreateRequest.newBuilder().setPath("/a").setData(ByteString.copyFrom(new byte[bytes]));
    return calls.call(
        Rpc.CREATE, options -> request.setOptions(options).build(), CreateResponse::getPath);
  }

  /** Makes a read. The result is the zxid in the header of the response. */
  static CompletableFuture<Long> get(Calls calls) {
    var request = GetRequest.newBuilder().setPath("/a");
    return calls.call(
        Rpc.GET,
        options -> request.setOptions(options).build(),
        reply -> reply.getHeader().getZxid());
  }

  static QuorateException failure(CompletableFuture<?> call) {
    var wrapped = assertThrows(ExecutionException.class, call::get);
    return assertInstanceOf(QuorateException.class, wrapped.getCause());
  }
}
