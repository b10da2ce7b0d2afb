package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static io.github.quorate.client.internal.TestCalls.create;
import static io.github.quorate.client.internal.TestCalls.failure;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.Network.NameService;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The ways to a server. All servers and proxies are on loopback. */
class DialerTest {
  private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

  /** Knows only the addresses of the proxy. */
  private static final NameService NO_NAMES =
      host -> {
        if (host.equals("127.0.0.1") || host.equals("localhost")) {
          return List.of(LOOPBACK);
        }
        throw new UnknownHostException(host);
      };

  private final ProxySelector originalSelector = ProxySelector.getDefault();
  private FakeServer server;
  private FakeHttpProxy proxy;

  @BeforeEach
  void start() throws IOException {
    server = new FakeServer(List.of(FakeServer.SUCCESS));
    proxy = new FakeHttpProxy(server.address().port());
  }

  @AfterEach
  void stop() throws IOException {
    ProxySelector.setDefault(originalSelector);
    proxy.close();
    server.close();
  }

  private static Transport transport(String address, Network network) {
    return FakeServer.transport(
        new Credentials(null, null),
        LONG,
        network,
        FakeServer.PATIENT,
        Address.parse(address, false));
  }

  private static void assertConnects(String address, Network network) throws Exception {
    try (var transport = transport(address, network)) {
      assertEquals("/a", create(transport).get());
    }
  }

  private static QuorateException connectFailure(String address, Network network) {
    try (var transport = transport(address, network)) {
      return failure(transport.connections().forCalls().get());
    }
  }

  private Map<String, String> environment(String user) {
    return Map.of("HTTPS_PROXY", "http://" + user + "127.0.0.1:" + proxy.port());
  }

  private static boolean isLocal(InetAddress address) {
    try (var listener = new ServerSocket(0, 1, address)) {
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  @ParameterizedTest
  @CsvSource({
    "127.0.0.1, 127.0.0.1:%d",
    "127.0.0.1, http://127.0.0.1:%d/",
    "127.0.0.1, localhost:%d",
    "127.0.0.1, https://LocalHost:%d",
    "::1, [::1]:%d",
    "::1, ::1:%d",
    "::1, https://[0:0:0:0:0:0:0:1]:%d/",
  })
  void eachFormOfAddressConnects(String literal, String form) throws Exception {
    InetAddress host = InetAddress.getByName(literal);
    assumeTrue(isLocal(host), "this machine does not have the address");
    try (var own = new FakeServer(host, List.of(FakeServer.SUCCESS))) {
      var network = new Network(Network.ofSystem().names(), Map.of());
      assertConnects(form.formatted(own.address().port()), network);
    }
  }

  @Test
  void ipAddressThatDropsPacketsDoesNotHideTheNextOne() throws Exception {
    InetAddress first = InetAddress.getByName("127.0.0.2");
    assumeTrue(isLocal(first), "this machine has only one loopback address");
    int port = server.address().port();
    List<SocketChannel> backlog = new ArrayList<>();
    try (var full = new ServerSocket(port, 1, first)) {
      for (int i = 0; i < 4; i++) {
        backlog.add(SocketChannel.open());
        backlog.get(i).configureBlocking(false);
        backlog.get(i).connect(full.getLocalSocketAddress());
      }
      assertConnects(
          "server.test:" + port, new Network(host -> List.of(first, LOOPBACK), Map.of()));
    } finally {
      for (SocketChannel waiting : backlog) {
        waiting.close();
      }
    }
  }

  /** All times are a fifth of the real ones. */
  @Test
  void tenthIpAddressIsReachedAlthoughEachCallerGivesUp() throws Exception {
    InetAddress hanging = InetAddress.getByName("127.0.0.2");
    assumeTrue(isLocal(hanging), "this machine has only one loopback address");
    int port = server.address().port();
    List<InetAddress> ips = new ArrayList<>(Collections.nCopies(9, hanging));
    ips.add(LOOPBACK);
    var settings =
        new Settings(
            List.of(new Address("server.test", port, false)),
            () -> null,
            /* serverName= */ null,
            new Credentials(null, null),
            /* connectTimeout= */ Duration.ofMillis(400),
            /* requestTimeout= */ LONG,
            /* failFast= */ false,
            new Network(host -> ips, Map.of(), Duration.ofMillis(50)),
            FakeServer.PATIENT,
            StartRules.DEFAULT);
    try (var listener = new ServerSocket(port, 50, hanging);
        var transport = new Transport(settings)) {
      ConnectionManager manager = transport.connections().forCalls();
      until(
          () -> {
            manager.get().cancel(true);
            return manager.established() != null;
          });
      assertEquals("/a", create(transport).get());
    }
  }

  @ParameterizedTest
  @CsvSource({
    "::1 ::2 ::3 127.0.0.1 127.0.0.2, ::1 127.0.0.1 ::2 127.0.0.2 ::3",
    "127.0.0.1 ::3 ::2 ::1 127.0.0.2, 127.0.0.1 ::3 127.0.0.2 ::2 ::1",
  })
  void ipv6AndIpv4TakeTurns(String resolved, String expected) throws Exception {
    assertEquals(parseAll(expected), Dialer.alternateFamilies(parseAll(resolved)));
  }

  private static List<InetAddress> parseAll(String literals) throws UnknownHostException {
    List<InetAddress> ips = new ArrayList<>();
    for (String literal : literals.split(" ", -1)) {
      ips.add(InetAddress.getByName(literal));
    }
    return ips;
  }

  @Test
  void serverThatHangsIsPassedAndItsSocketIsClosed() throws Exception {
    try (var hanging = new ServerSocket(0, 1, LOOPBACK);
        var transport =
            FakeServer.transport(
                new Credentials(null, null),
                LONG,
                Network.ofSystem(),
                FakeServer.PATIENT,
                new Address("127.0.0.1", hanging.getLocalPort(), false),
                server.address())) {
      var created = create(transport);
      try (var accepted = hanging.accept()) {
        accepted.getInputStream().readAllBytes();
      }
      assertEquals("/a", created.get());
    }
  }

  @Test
  void distantServerIsNotOvertakenByOneThatTheClientHasLeft() throws Exception {
    var far = new Address("far.test", server.address().port(), false);
    var mayAnswer = new CompletableFuture<List<InetAddress>>();
    NameService names = host -> host.equals(far.host()) ? mayAnswer.join() : List.of(LOOPBACK);
    var network = new Network(names, Map.of());
    var anonymous = new Credentials(null, null);
    try (var transport =
        FakeServer.transport(anonymous, LONG, network, FakeServer.PATIENT, far, server.address())) {
      ConnectionManager manager = transport.connections().forCalls();
      manager.leave(manager.get().get());
      mayAnswer.completeOnTimeout(List.of(LOOPBACK), 600, TimeUnit.MILLISECONDS);
      assertEquals(far, manager.get().get().address());
    }
  }

  @Test
  void proxyConnectsIfTheServerCannotBeReached() throws Exception {
    assertConnects("https://server.test:7181", new Network(NO_NAMES, environment("ann:p%40ss@")));
    String request = proxy.requests.get(0);
    assertTrue(request.startsWith("CONNECT server.test:7181 "), request);
    assertTrue(request.contains("Basic YW5uOnBAc3M="), request);
  }

  @Test
  void eachIpAddressOfTheProxyIsTried() throws Exception {
    InetAddress refusing = InetAddress.getByName("127.0.0.2");
    NameService names =
        host -> host.equals("proxy.test") ? List.of(refusing, LOOPBACK) : NO_NAMES.resolve(host);
    var environment = Map.of("HTTPS_PROXY", "http://proxy.test:" + proxy.port());
    assertConnects("https://server.test:7181", new Network(names, environment));
  }

  @Test
  void proxyOfTheJvmConnectsIfTheServerCannotBeReached() throws Exception {
    ProxySelector.setDefault(ProxySelector.of(new InetSocketAddress(LOOPBACK, proxy.port())));
    assertConnects("https://server.test:7181", new Network(NO_NAMES, Map.of()));
  }

  @Test
  void proxyIsNotUsedForAReachableServerOrWithoutTls() throws Exception {
    ProxySelector.setDefault(ProxySelector.of(new InetSocketAddress(LOOPBACK, proxy.port())));
    var network = new Network(host -> List.of(LOOPBACK), environment(""));
    assertConnects("https://server.test:" + server.address().port(), network);
    connectFailure("server.test:7181", new Network(NO_NAMES, environment("")));
    assertEquals(List.of(), proxy.requests);
  }

  @Test
  void errorNamesTheProxyWithoutItsPassword() {
    proxy.status = "407 Proxy Authentication Required";
    QuorateException failure =
        connectFailure(
            "https://server.test:7181", new Network(NO_NAMES, environment("ann:secret@")));
    String message = failure.getMessage();
    assertEquals(Reason.UNREACHABLE, failure.reason());
    assertTrue(message.contains("127.0.0.1:" + proxy.port() + " (from HTTPS_PROXY)"), message);
    assertTrue(message.contains("no IP address") && message.contains("407"), message);
    assertFalse(message.contains("secret"), message);
  }

  @Test
  void errorWhileConnectingFailsTheCallAtOnce() {
    NameService broken =
        host -> {
          throw new NoSuchMethodError("for the test");
        };
    try (var transport = transport("server.test:7181", new Network(broken, Map.of()))) {
      QuorateException failure = failure(create(transport));
      assertTrue(
          failure.getMessage().contains("NoSuchMethodError: for the test"), failure.getMessage());
      assertTrue(failure.getMessage().contains("grpc-api-1."), failure.getMessage());
      assertFalse(failure.maybeApplied());
    }
  }
}
