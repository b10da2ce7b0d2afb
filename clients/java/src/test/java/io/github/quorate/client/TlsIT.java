package io.github.quorate.client;

import static io.github.quorate.client.Options.orCreate;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.internal.Address;
import io.github.quorate.client.internal.ChannelTimes;
import io.github.quorate.client.internal.Credentials;
import io.github.quorate.client.internal.FakeHttpProxy;
import io.github.quorate.client.internal.Network;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.StartRules;
import io.github.quorate.client.internal.http2.TlsContexts;
import io.github.quorate.client.testing.QuorateServer;
import io.grpc.Server;
import io.grpc.ServerCredentials;
import io.grpc.TlsServerCredentials;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests with a server that uses TLS and requires tokens. */
class TlsIT {
  @TempDir private static Path directory;
  private static QuorateServer server;
  private static String port;

  @BeforeAll
  static void start() throws IOException, InterruptedException {
    String program = System.getenv("QUORATE_BIN");
    Assumptions.assumeTrue(program != null, "QUORATE_BIN is not set");
    run(
        "openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost"
            + " -addext subjectAltName=DNS:localhost -keyout server.key -out server.pem");
    run(program + " token keygen local");
    Files.writeString(
        directory.resolve("auth.toml"),
        """
        [issuer.local]
        keys = "local.pub"
        scopes = ["znode:read", "znode:write"]
        """);
    server =
        new QuorateServer(
                "--zookeeper=none",
                "--tls-cert=" + directory.resolve("server.pem"),
                "--tls-key=" + directory.resolve("server.key"),
                "--auth=" + directory.resolve("auth.toml"))
            .start();
    port = server.grpcAddress().split(":")[1];
    // With these roles, the token is larger than a frame of HTTP/2.
    String roles = (" --role=" + "r".repeat(80)).repeat(200);
    run(program + " token mint --key=local.key --subject=alice" + roles);
    Files.copy(directory.resolve("output"), directory.resolve("token"));
  }

  @AfterAll
  static void stop() {
    if (server != null) {
      server.close();
    }
  }

  private static ProcessBuilder process(String command) {
    return new ProcessBuilder(command.split(" "))
        .directory(directory.toFile())
        .redirectErrorStream(true);
  }

  private static void run(String command) throws IOException, InterruptedException {
    Path output = directory.resolve("output");
    int status = process(command).redirectOutput(output.toFile()).start().waitFor();
    assertEquals(0, status, () -> command);
  }

  private static ClientBuilder client(String host) {
    return patientClient()
        .addresses(host + ":" + port)
        .tls(Tls.ca(directory.resolve("server.pem")));
  }

  private static QuorateClient client(String host, Network network) {
    return new QuorateClient(
        new Settings(
            List.of(Address.parse(host + ":" + port, true)),
            Tls.ca(directory.resolve("server.pem"))::read,
            /* serverName= */ null,
            new Credentials(TlsIT::token, null),
            LONG,
            LONG,
            /* failFast= */ true,
            network,
            ChannelTimes.DEFAULT,
            StartRules.DEFAULT));
  }

  private static String token() {
    try {
      return Files.readString(directory.resolve("token"));
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  @Test
  void callsSessionsAndWatchesHaveTheToken() {
    try (var client = client("localhost").token(TlsIT::token).build()) {
      client.set("/a", "x", orCreate());
      try (Session session = client.openSession(LONG);
          Lock lock = session.lock("/lock");
          Watch watch = client.watch("/a", Options.initial())) {
        assertEquals("/a", watch.next().orElseThrow().path());
        assertTrue(lock.isHeld());
      }
    }
  }

  @Test
  void environmentNamesTheCaTheServerAndTheToken() throws IOException {
    Path ca =
        Files.writeString(
            directory.resolve("windows.pem"),
            "\uFEFF" + new String(read("server.pem"), UTF_8),
            UTF_16LE);
    var variables =
        new HashMap<>(
            Map.of(
                "QUORATE_SERVER",
                server.grpcAddress(),
                "QUORATE_CA",
                ca.toString(),
                "QUORATE_SERVER_NAME",
                "localhost",
                "QUORATE_TOKEN",
                token()));
    try (var client = patientClient().fromEnv(variables).build()) {
      assertTrue(client.exists("/").isPresent());
    }
    variables.put("QUORATE_SERVER_NAME", "other.test");
    try (var client = patientClient().fromEnv(variables).failFast().build()) {
      var failure = assertThrows(QuorateException.class, () -> client.exists("/"));
      assertTrue(failure.getMessage().contains("matching other.test"), failure.getMessage());
    }
  }

  @Test
  void certificateIsCheckedThroughAnHttpProxy() throws IOException {
    try (var proxy = new FakeHttpProxy(Integer.parseInt(port))) {
      var environment = Map.of("HTTPS_PROXY", "127.0.0.1:" + proxy.port());
      var network =
          new Network(
              host -> {
                if (host.equals("127.0.0.1")) {
                  return List.of(InetAddress.getByName(host));
                }
                throw new UnknownHostException(host);
              },
              environment);
      try (var client = client("localhost", network)) {
        assertTrue(client.exists("/").isPresent());
      }
      try (var client = client("other.test", network)) {
        var failure = assertThrows(QuorateException.class, () -> client.exists("/"));
        assertTrue(failure.getMessage().contains("matching other.test"), failure.getMessage());
      }
    }
  }

  @Test
  void messagesOfSeveralMegabytesPassInBothDirections() {
    var data = new byte[1_000_000];
    new Random(1).nextBytes(data);
    try (var client = client("localhost").token(TlsIT::token).build()) {
      client.create("/large", "");
      IntStream.range(0, 4)
          .mapToObj(i -> client.async().create("/large/" + i, data))
          .toList()
          .forEach(CompletableFuture::join);
      List<Child> children = client.children("/large", Options.withData());
      assertEquals(4, children.size());
      children.forEach(child -> assertArrayEquals(data, child.data()));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-256"})
  void clientSendsItsCertificate(String keyType) throws IOException, InterruptedException {
    run(
        "openssl req -x509 -newkey "
            + keyType
            + " -nodes -days 2 -subj /CN=alice -keyout client.key -out client.pem");
    Path certificate = directory.resolve("client.pem");
    ServerCredentials credentials =
        TlsServerCredentials.newBuilder()
            .keyManager(
                directory.resolve("server.pem").toFile(), directory.resolve("server.key").toFile())
            .trustManager(certificate.toFile())
            .clientAuth(TlsServerCredentials.ClientAuth.REQUIRE)
            .build();
    var any = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
    Server strict = NettyServerBuilder.forAddress(any, credentials).build().start();
    Tls trust = Tls.ca(directory.resolve("server.pem"));
    ClientBuilder builder = patientClient().addresses("localhost:" + strict.getPort()).failFast();
    var variables =
        Map.of(
            "QUORATE_SERVER",
            "localhost:" + strict.getPort(),
            "QUORATE_CA",
            directory + "/server.pem",
            "QUORATE_CERT",
            certificate.toString(),
            "QUORATE_KEY",
            directory + "/client.key");
    try (var anonymous = builder.tls(trust).build();
        var known = patientClient().fromEnv(variables).build()) {
      assertEquals(
          Reason.UNREACHABLE,
          assertThrows(QuorateException.class, () -> anonymous.get("/")).reason());
      // This server has no services.
      assertEquals(
          Reason.UNIMPLEMENTED,
          assertThrows(QuorateException.class, () -> known.get("/")).reason());
    } finally {
      strict.shutdownNow();
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "genrsa -traditional",
        "ecparam -genkey -name prime256v1",
        "ecparam -genkey -name secp384r1"
      })
  void keysInPkcs1AndSec1PassATerminatorWithTls12(String generate) throws Exception {
    run("openssl " + generate + " -out own.key");
    run("openssl req -x509 -key own.key -subj /CN=alice -out own.pem");
    SSLContext front = TlsContexts.of(read("own.pem"), read("server.pem"), read("server.key"));
    SSLContext back = TlsContexts.of(read("server.pem"), null, null);
    Tls tls =
        Tls.ca(directory.resolve("server.pem"))
            .certificate(directory.resolve("own.pem"), directory.resolve("own.key"));
    InetAddress host = InetAddress.getLoopbackAddress();
    try (var listener = front.getServerSocketFactory().createServerSocket(0, 1, host);
        var client =
            patientClient()
                .addresses("localhost:" + listener.getLocalPort())
                .tls(tls)
                .token(TlsIT::token)
                .build()) {
      var root = client.async().exists("/");
      try (var accepted = (SSLSocket) listener.accept();
          var onward =
              (SSLSocket) back.getSocketFactory().createSocket(host, Integer.parseInt(port))) {
        var parameters = new SSLParameters(null, new String[] {"TLSv1.2"});
        parameters.setApplicationProtocols(new String[] {"h2"});
        parameters.setNeedClientAuth(true);
        accepted.setSSLParameters(parameters);
        onward.setSSLParameters(parameters);
        new Thread(() -> copy(accepted, onward)).start();
        new Thread(() -> copy(onward, accepted)).start();
        assertTrue(root.join().isPresent());
      }
    }
  }

  private static byte[] read(String name) throws IOException {
    return Files.readAllBytes(directory.resolve(name));
  }

  private static void copy(Socket from, Socket to) {
    try {
      from.getInputStream().transferTo(to.getOutputStream());
    } catch (IOException expected) {
      // The test has closed the sockets.
    }
  }

  @Test
  void failuresSayWhatToDo() {
    for (List<Object> mistake :
        List.<List<Object>>of(
            List.of(client("localhost"), "requires a token"),
            List.of(client("localhost").token("Bearer x"), "without `Bearer`"),
            List.of(client("127.0.0.1"), "No subject alternative names matching IP address"),
            List.of(client("http://localhost"), "write https://"),
            List.of(client("localhost").tls(Tls.systemTrust()), "Tls.ca"))) {
      try (var client = ((ClientBuilder) mistake.get(0)).failFast().build()) {
        var failure = assertThrows(QuorateException.class, () -> client.get("/"));
        String advice = (String) mistake.get(1);
        assertTrue(failure.getMessage().contains(advice), failure.getMessage());
      }
    }
  }
}
