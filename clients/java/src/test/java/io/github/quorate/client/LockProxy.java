package io.github.quorate.client;

import io.github.quorate.client.internal.proto.LockServiceGrpc;
import io.github.quorate.client.internal.proto.SessionServiceGrpc;
import io.github.quorate.client.internal.proto.ZnodeServiceGrpc;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Passes calls on to a real server, and disturbs those of LockService. */
final class LockProxy implements AutoCloseable {
  enum Fault {
    NONE,
    LOST_REPLY,
    HANG,
    NO_ROUTE
  }

  /** Each call of LockService takes the next one, if there is one. */
  final Queue<Fault> faults = new ConcurrentLinkedQueue<>();

  private final ManagedChannel onward;
  private final Server server;

  LockProxy(String target) throws IOException {
    onward = ManagedChannelBuilder.forTarget(target).usePlaintext().build();
    var builder = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0));
    for (var service :
        List.of(
            LockServiceGrpc.getServiceDescriptor(),
            SessionServiceGrpc.getServiceDescriptor(),
            ZnodeServiceGrpc.getServiceDescriptor())) {
      var definition = ServerServiceDefinition.builder(service);
      service.getMethods().forEach(method -> definition.addMethod(method, this::pass));
      builder.addService(definition.build());
    }
    server = builder.build().start();
  }

  String address() {
    return "127.0.0.1:" + server.getPort();
  }

  private <Q, R> ServerCall.Listener<Q> pass(ServerCall<Q, R> call, Metadata headers) {
    var method = call.getMethodDescriptor();
    Fault fault =
        LockServiceGrpc.SERVICE_NAME.equals(method.getServiceName()) ? faults.poll() : null;
    if (fault == Fault.NO_ROUTE) {
      call.close(Status.UNIMPLEMENTED, new Metadata());
    }
    if (fault == Fault.NO_ROUTE || fault == Fault.HANG) {
      return new ServerCall.Listener<>() {};
    }
    call.sendHeaders(new Metadata());
    ClientCall<Q, R> passed = onward.newCall(method, CallOptions.DEFAULT);
    passed.start(
        new ClientCall.Listener<>() {
          @Override
          public void onMessage(R response) {
            if (fault != Fault.LOST_REPLY) {
              call.sendMessage(response);
            }
          }

          @Override
          public void onClose(Status status, Metadata trailers) {
            boolean isLost = fault == Fault.LOST_REPLY;
            call.close(isLost ? Status.UNAVAILABLE : status, isLost ? new Metadata() : trailers);
          }
        },
        new Metadata());
    passed.request(Integer.MAX_VALUE);
    call.request(Integer.MAX_VALUE);
    return new ServerCall.Listener<>() {
      @Override
      public void onMessage(Q request) {
        passed.sendMessage(request);
      }

      @Override
      public void onHalfClose() {
        passed.halfClose();
      }
    };
  }

  @Override
  public void close() {
    server.shutdownNow();
    onward.shutdownNow();
  }
}
