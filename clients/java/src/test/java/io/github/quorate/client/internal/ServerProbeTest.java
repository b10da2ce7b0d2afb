package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.HandlerRegistry;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerMethodDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ServerProbeTest {
  /** Replies to all calls with a status. */
  private static final class Replies extends HandlerRegistry {
    private final Status status;

    Replies(Status status) {
      this.status = status;
    }

    @Override
    public ServerMethodDefinition<?, ?> lookupMethod(String name, String authority) {
      var bytes = new ServerProbe.BytesMarshaller();
      var method =
          MethodDescriptor.<byte[], byte[]>newBuilder()
              .setFullMethodName(name)
              .setType(MethodDescriptor.MethodType.SERVER_STREAMING)
              .setRequestMarshaller(bytes)
              .setResponseMarshaller(bytes)
              .build();
      return ServerMethodDefinition.create(
          method,
          (call, headers) -> {
            call.close(status, new Metadata());
            return new ServerCall.Listener<>() {};
          });
    }
  }

  @Test
  void connectionThatTakesNoStreamsDoesNotRespond() throws Exception {
    try (var server = new FakeServer(List.of());
        var transport = FakeServer.transport(LONG, server.address())) {
      var channel = transport.connections().forCalls().get().get().channel();
      assertTrue(ServerProbe.responds(channel, LONG, transport.delays()).get());
      channel.close();
      assertFalse(ServerProbe.responds(channel, LONG, transport.delays()).get());
    }
  }

  private static boolean accepts(Status.Code code) throws IOException {
    var any = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
    Server server =
        NettyServerBuilder.forAddress(any)
            .fallbackHandlerRegistry(new Replies(code.toStatus()))
            .build()
            .start();
    ManagedChannel channel =
        NettyChannelBuilder.forAddress(
                "127.0.0.1", server.getPort(), InsecureChannelCredentials.create())
            .build();
    try {
      CompletableFuture<Void> result = ServerProbe.run(channel, LONG);
      return result.handle((done, failure) -> failure == null).join();
    } finally {
      channel.shutdownNow();
      server.shutdownNow();
    }
  }

  @ParameterizedTest
  @CsvSource({
    "OK, true",
    "UNIMPLEMENTED, true",
    "NOT_FOUND, true",
    "RESOURCE_EXHAUSTED, true",
    "PERMISSION_DENIED, true",
    "UNAVAILABLE, false",
  })
  void statusDecidesIfTheServerIsUsed(Status.Code code, boolean isUsed) throws IOException {
    assertEquals(isUsed, accepts(code));
  }
}
