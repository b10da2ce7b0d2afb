package io.github.quorate.client.internal;

import static io.github.quorate.client.Ports.freePorts;
import static io.github.quorate.client.Waiting.LONG;

import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateResponse;
import io.github.quorate.client.internal.proto.ZnodeServiceGrpc;
import io.github.quorate.client.internal.proto.ZnodeServiceGrpc.ZnodeServiceImplBase;
import io.grpc.BindableService;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerStreamTracer;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * A server on loopback whose replies to unary creations are scripted. Without {@link FakeChannels},
 * it rejects Channels, and so its clients make unary calls.
 */
public class FakeServer extends ZnodeServiceImplBase implements AutoCloseable {
  static final ReplyHeader HEADER =
      ReplyHeader.newBuilder().setClusterId(1).setServerId(1).setZxid(1).build();

  /** Times that do not pass in a test. */
  static final ChannelTimes PATIENT =
      new ChannelTimes(Duration.ofHours(1), Duration.ofHours(1), Duration.ofHours(1));

  /** No address overtakes the one before it, however busy the machine is. */
  private static final Network IN_ORDER =
      new Network(Network.ofSystem().names(), System.getenv(), Duration.ofHours(1));

  /**
   * Hides the deadline of a creation from the gRPC library, which would reset the stream at that
   * time. On a busy machine, the client would see the reset before its own timer.
   */
  private static final ServerStreamTracer.Factory IGNORE_DEADLINES =
      new ServerStreamTracer.Factory() {
        @Override
        public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
          if (method.equals(ZnodeServiceGrpc.getCreateMethod().getFullMethodName())) {
            headers.discardAll(Metadata.Key.of("grpc-timeout", Metadata.ASCII_STRING_MARSHALLER));
          }
          return new ServerStreamTracer() {};
        }
      };

  /** Sends no reply. */
  public static final Consumer<StreamObserver<CreateResponse>> SILENCE = reply -> {};

  public static final Consumer<StreamObserver<CreateResponse>> SUCCESS =
      reply -> {
        reply.onNext(CreateResponse.newBuilder().setHeader(HEADER).setPath("/a").build());
        reply.onCompleted();
      };

  public final List<CreateRequest> requests = new CopyOnWriteArrayList<>();
  private final List<Consumer<StreamObserver<CreateResponse>>> script;
  private final AtomicInteger nextReply = new AtomicInteger();
  private final Server server;

  /**
   * Starts a server that sends the replies of the script in order, and then repeats the last one.
   * It also serves {@code others}.
   */
  public FakeServer(
      List<Consumer<StreamObserver<CreateResponse>>> script, BindableService... others)
      throws IOException {
    this(InetAddress.getLoopbackAddress(), script, others);
  }

  FakeServer(
      InetAddress host,
      List<Consumer<StreamObserver<CreateResponse>>> script,
      BindableService... others)
      throws IOException {
    this.script = script;
    var address = new InetSocketAddress(host, freePorts(1));
    NettyServerBuilder builder = NettyServerBuilder.forAddress(address).addService(this);
    List.of(others).forEach(builder::addService);
    this.server = builder.addStreamTracerFactory(IGNORE_DEADLINES).build().start();
  }

  public static Consumer<StreamObserver<CreateResponse>> failure(Status status) {
    return reply -> reply.onError(status.asRuntimeException());
  }

  /** Returns the transport of a client that uses these servers. */
  static Transport transport(Duration requestTimeout, Address... addresses) {
    return transport(new Credentials(null, null), requestTimeout, addresses);
  }

  static Transport transport(
      Credentials credentials, Duration requestTimeout, Address... addresses) {
    return transport(credentials, requestTimeout, IN_ORDER, PATIENT, addresses);
  }

  /** Returns the transport of a client that uses no TLS, even for encrypted addresses. */
  static Transport transport(
      Credentials credentials,
      Duration requestTimeout,
      Network network,
      ChannelTimes times,
      Address... addresses) {
    return new Transport(
        new Settings(
            List.of(addresses),
            () -> null,
            /* serverName= */ null,
            credentials,
            LONG,
            requestTimeout,
            /* failFast= */ false,
            network,
            times,
            StartRules.DEFAULT));
  }

  public Address address() {
    return new Address("127.0.0.1", server.getPort(), false);
  }

  @Override
  public void create(CreateRequest request, StreamObserver<CreateResponse> reply) {
    // Taken first: as soon as `requests` contains this request, a test can send the next one.
    int index = Math.min(nextReply.getAndIncrement(), script.size() - 1);
    requests.add(request);
    script.get(index).accept(reply);
  }

  /** Sends GOAWAY, and ends each connection after its streams. */
  void drain() {
    server.shutdown();
  }

  void awaitTermination() throws InterruptedException {
    server.awaitTermination();
  }

  @Override
  public void close() {
    server.shutdownNow();
  }
}
