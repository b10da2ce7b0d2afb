package io.github.quorate.client;

import static io.github.quorate.client.Options.withParents;
import static io.github.quorate.client.Ports.freeAddress;
import static io.github.quorate.client.Waiting.until;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.HOURS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.parallel.ExecutionMode.CONCURRENT;

import com.google.gson.Gson;
import com.google.gson.reflect.TypeToken;
import com.google.protobuf.StringValue;
import io.github.quorate.client.testing.QuorateServer;
import io.grpc.CallOptions;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.MethodDescriptor;
import io.grpc.NameResolverRegistry;
import io.grpc.Server;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ServerCalls;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.parallel.Execution;

@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class GrpcResolverIT {
  private static final MethodDescriptor.Marshaller<StringValue> TEXT =
      ProtoUtils.marshaller(StringValue.getDefaultInstance());
  private static final MethodDescriptor<StringValue, StringValue> NAME =
      MethodDescriptor.newBuilder(TEXT, TEXT)
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("Search/Name")
          .build();
  private static final Duration SESSION_TIMEOUT = Duration.ofSeconds(2);

  private final Map<String, Server> instances = new HashMap<>();
  private final AtomicBoolean refusesNext = new AtomicBoolean();
  private volatile Deadline deadline;
  private ManagedChannel channel;

  @AfterEach
  void stop() {
    instances.values().forEach(Server::shutdownNow);
    channel.shutdownNow();
  }

  /** Starts an instance that replies with its name, and returns its address. */
  private String serve(String name) throws IOException {
    var service =
        ServerServiceDefinition.builder("Search")
            .addMethod(
                NAME,
                ServerCalls.asyncUnaryCall(
                    (request, reply) -> {
                      if (refusesNext.getAndSet(false)) {
                        reply.onError(Status.ABORTED.asException());
                        return;
                      }
                      deadline = Context.current().getDeadline();
                      reply.onNext(StringValue.of(name));
                      reply.onCompleted();
                    }));
    Server server =
        NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
            .addService(service.build())
            .build()
            .start();
    instances.put(name, server);
    return "127.0.0.1:" + server.getPort();
  }

  private Registration register(QuorateClient client, String name) throws IOException {
    return client
        .services("/services")
        .register("search", name, serve(name).getBytes(UTF_8), SESSION_TIMEOUT);
  }

  private void open(String target) {
    channel = ManagedChannelBuilder.forTarget(target).usePlaintext().disableRetry().build();
  }

  private void openAsInManual(String target, String policy) {
    String config =
        """
        {"methodConfig": [{"name": [{}], "timeout": "5400s", "retryPolicy": {
          "maxAttempts": 2, "initialBackoff": "0.001s", "maxBackoff": "0.001s",
          "backoffMultiplier": 1, "retryableStatusCodes": ["ABORTED"]}}]}
        """;
    channel =
        ManagedChannelBuilder.forTarget(target)
            .disableServiceConfigLookUp()
            .defaultLoadBalancingPolicy(policy)
            .defaultServiceConfig(new Gson().fromJson(config, new TypeToken<Map<String, ?>>() {}))
            .usePlaintext()
            .build();
  }

  private String call() {
    return ClientCalls.blockingUnaryCall(channel, NAME, CallOptions.DEFAULT, StringValue.of(""))
        .getValue();
  }

  private String outcome() {
    try {
      return call();
    } catch (StatusRuntimeException e) {
      assertEquals(Status.Code.UNAVAILABLE, e.getStatus().getCode());
      return e.getMessage();
    }
  }

  private void awaitCallsOf(Set<String> names) throws InterruptedException {
    until(() -> Set.copyOf(Stream.generate(this::call).limit(20).toList()).equals(names));
  }

  @Test
  @Execution(CONCURRENT)
  void noCallFailsWhileInstancesAreReplacedOrTheQuorumIsLost() throws Exception {
    try (var ensemble = TestEnsemble.start(3);
        var client = ensemble.connect();
        var owner = ensemble.connect()) {
      Map<String, Registration> listed = new HashMap<>();
      for (String name : List.of("a", "b", "c")) {
        listed.put(name, register(owner, name));
      }
      client.registerGrpcResolver();
      open("quorate:///services/search");
      assertEquals("search", channel.authority());
      var isDone = new AtomicBoolean();
      var calling =
          CompletableFuture.runAsync(
              () -> {
                while (!isDone.get()) {
                  call();
                }
              },
              task -> new Thread(task).start());
      awaitCallsOf(listed.keySet());
      for (String name : List.of("a", "b", "c")) {
        listed.remove(name).close();
        listed.put(name + 2, register(owner, name + 2));
        awaitCallsOf(listed.keySet());
        instances.get(name).shutdown();
      }

      Session longer = owner.openSession(SESSION_TIMEOUT.plusMillis(1_200));
      ensemble.killLeader();
      ensemble.kill(0);
      until(() -> longer.state() == ConnectionState.LOST);
      awaitCallsOf(listed.keySet());
      ensemble.restartKilled();
      listed.put("d", register(owner, "d"));
      until(() -> listed.values().stream().allMatch(each -> each.health().stale().isEmpty()));
      awaitCallsOf(listed.keySet());
      isDone.set(true);
      calling.join();
    }
  }

  @Test
  @Execution(CONCURRENT)
  void channelKeepsItsTimeoutRetriesAndPolicy() throws Exception {
    try (var server = new QuorateServer().start()) {
      QuorateClient client = server.client();
      client.registerGrpcResolver("own", Map.of());
      openAsInManual("own:///s", "round_robin");
      assertTrue(outcome().contains("no instances"), this::outcome);
      client.create("/s/a", serve("a"), withParents());
      client.create("/s/b", serve("b"));
      until(() -> outcome().equals("b"));
      awaitCallsOf(Set.of("a", "b"));
      refusesNext.set(true);
      call();
      assertEquals(1, deadline.timeRemaining(HOURS));

      channel.shutdown();
      openAsInManual("own:///s", "pick_first");
      assertEquals(1, Stream.generate(this::call).limit(20).distinct().count());
    }
  }

  @Test
  @Execution(CONCURRENT)
  void startsWithoutAQuorum() throws Exception {
    try (var ensemble = TestEnsemble.start(3);
        var owner = Waiting.patientClient().addresses(ensemble.addresses()[2]).build()) {
      owner.create("/s/a", serve("a"), withParents());
      var builder = QuorateClient.builder().addresses(ensemble.addresses()).allowStaleStart();
      ensemble.kill(1);
      ensemble.kill(0);
      try (var client = builder.build()) {
        client.registerGrpcResolver("stale", Map.of());
        openAsInManual("stale:///s", "round_robin");
        assertEquals("a", call());
      }
    }
  }

  @Test
  @Execution(CONCURRENT)
  void emptyListTakesEffectLate() throws Exception {
    try (var server = new QuorateServer().start()) {
      QuorateClient client = server.client();
      client.create("/s/a", serve("a"), withParents());
      client.registerGrpcResolver("empty", Map.of());
      open("empty:///s");
      assertEquals("a", call());
      Instant earliest = Instant.now().plusSeconds(5);
      client.set("/s/a", "junk");
      until(() -> outcome().contains("no instances; 1 skipped, such as /s/a"));
      assertTrue(Instant.now().isAfter(earliest));
      client.create("/s/b", serve("b"));
      client.create("/s/c", serve("c").replace("127.0.0.1", "localhost"));
      until(() -> outcome().equals("b"));
      awaitCallsOf(Set.of("b", "c"));
    }
  }

  @Test
  @Execution(CONCURRENT)
  void unreachableQuorateFailsCallsOnlyWithoutAList() throws Exception {
    String address = freeAddress();
    try (var late = new QuorateServer("--grpc", address);
        var client = QuorateClient.connect(address)) {
      client.registerGrpcResolver("late", Map.of());
      open("late:///s");
      assertTrue(outcome().contains("Quorate unreachable"), this::outcome);
      late.start();
      until(() -> outcome().contains("no instances"));
      client.create("/s/a", serve("a"), withParents());
      until(() -> outcome().equals("a"));
      late.close();
      channel.enterIdle();
      assertEquals("a", call());
    }
  }

  @Test
  @Execution(CONCURRENT)
  void refusalIsNamedAndPasses() throws Exception {
    try (var server = new QuorateServer().start()) {
      QuorateClient client = server.client();
      client.create("/secret/a", serve("a"), withParents());
      var hidden = new Acl(List.of(new Acl.Entry(Set.of(Permission.ADMIN), "world", "anyone")));
      client.transaction(t -> t.setAcl("/secret", hidden).setAcl("/secret/a", hidden));
      client.registerGrpcResolver("refused", Map.of());
      assertThrows(
          IllegalStateException.class, () -> client.registerGrpcResolver("refused", Map.of()));
      assertThrows(IllegalArgumentException.class, () -> open("refused://services/search"));
      open("refused:///secret");
      assertTrue(outcome().contains("not allowed"), this::outcome);
      client.transaction(t -> t.setAcl("/secret", Acl.open()).setAcl("/secret/a", Acl.open()));
      until(() -> outcome().equals("a"));

      Thread watcher =
          Thread.getAllStackTraces().keySet().stream()
              .filter(thread -> thread.getName().equals("quorate-resolver /secret"))
              .findAny()
              .orElseThrow();
      channel.shutdown();
      watcher.join();
    }
    assertEquals(null, NameResolverRegistry.getDefaultRegistry().getProviderForScheme("refused"));
  }
}
