package io.github.quorate.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.Authenticator;
import java.net.Authenticator.RequestorType;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.PasswordAuthentication;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * An HTTP proxy that forwards connections with TLS (RFC 9110, section 9.3.6).
 *
 * @param origin the setting that names the proxy
 */
record HttpProxy(
    String host, int port, @Nullable String user, @Nullable String password, String origin) {

  private static final String JVM_ORIGIN = "the JVM's ProxySelector";
  private static final List<String> VARIABLES =
      List.of("HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy");
  private static final List<String> EXCEPTION_VARIABLES = List.of("NO_PROXY", "no_proxy");
  private static final int DEFAULT_PORT = 80;

  /** Far more than the headers of a proxy. */
  private static final int HEAD_BYTES_MAX = 16 * 1024;

  /** {@link URI} would reject many passwords, and quote them in its exceptions. */
  private static final Pattern URL =
      Pattern.compile(
          "(?i:http://)?(?:(?<user>[^:]*)(?::(?<password>.*))?@)?"
              + "(?<host>\\[[^]]+]|[^:/@]+)(?::(?<port>[0-9]{1,5})?)?/?");

  private static final Pattern OTHER_SCHEME = Pattern.compile("(?!(?i:https?://))\\w+://.*");

  /**
   * Returns the proxy for a server: that of the JVM ({@code https.proxyHost}), or else that of the
   * environment. Proxies with other protocols than HTTP are ignored.
   *
   * @throws ConnectException if a variable is malformed, or names a proxy with TLS
   */
  static Optional<HttpProxy> find(Address server, Map<String, String> environment) {
    return ofJvm(server).or(() -> ofEnvironment(server, environment));
  }

  private static Optional<HttpProxy> ofJvm(Address server) {
    ProxySelector selector = ProxySelector.getDefault();
    List<Proxy> proxies =
        selector == null ? List.of() : selector.select(URI.create(server.toString()));
    if (!proxies.isEmpty()
        && proxies.get(0).type() == Proxy.Type.HTTP
        && proxies.get(0).address() instanceof InetSocketAddress proxy) {
      return Optional.of(
          new HttpProxy(proxy.getHostString(), proxy.getPort(), null, null, JVM_ORIGIN));
    }
    return Optional.empty();
  }

  private static Optional<HttpProxy> ofEnvironment(
      Address server, Map<String, String> environment) {
    String exceptions =
        firstSet(EXCEPTION_VARIABLES, environment).map(Map.Entry::getValue).orElse("");
    return firstSet(VARIABLES, environment)
        .filter(variable -> !OTHER_SCHEME.matcher(variable.getValue()).matches())
        .filter(variable -> !new NoProxyList(exceptions).contains(server.host()))
        .map(variable -> parse(variable.getKey(), variable.getValue()));
  }

  private static Optional<Map.Entry<String, String>> firstSet(
      List<String> names, Map<String, String> environment) {
    return names.stream()
        .map(name -> Map.entry(name, environment.getOrDefault(name, "").strip()))
        .filter(variable -> !variable.getValue().isEmpty())
        .findFirst();
  }

  private static HttpProxy parse(String variable, String text) {
    if (text.regionMatches(/* ignoreCase= */ true, 0, "https://", 0, 8)) {
      throw new ConnectException(
          "this client has no TLS to proxies: use a proxy with http:// in " + variable);
    }
    Matcher url = URL.matcher(text);
    if (url.matches()) {
      int port = url.group("port") == null ? DEFAULT_PORT : Integer.parseInt(url.group("port"));
      if (port < 65_536) {
        String user = decode(url.group("user"));
        return new HttpProxy(
            url.group("host"), port, user, decode(url.group("password")), variable);
      }
    }
    throw new ConnectException(variable + " is not the URL of a proxy: write http://host:port");
  }

  /** Decodes percent-encoding. A plus sign, and a percent sign without a code, stay as they are. */
  private static @Nullable String decode(@Nullable String text) {
    return text == null
        ? null
        : URLDecoder.decode(
            text.replaceAll("%(?!\\p{XDigit}{2})", "%25").replace("+", "%2B"), UTF_8);
  }

  /** Connects a blocking socket to a server, through one of the IP addresses of this proxy. */
  void connect(SocketChannel socket, InetAddress address, Address server) throws IOException {
    socket.connect(new InetSocketAddress(address, port));
    String request =
        "CONNECT %1$s HTTP/1.1\r\nHost: %1$s\r\n".formatted(server.authority())
            + authorization(address)
            + "\r\n";
    socket.write(UTF_8.encode(request));
    String status = readHead(socket).lines().findFirst().orElse("");
    if (!status.matches("HTTP/1\\.[01] 2[0-9]{2}.*")) {
      throw new IOException("the proxy replies " + status);
    }
  }

  /** Returns the header line with the password; empty without one. */
  private String authorization(InetAddress address) {
    String credentials =
        user == null ? null : user + ":" + Objects.requireNonNullElse(password, "");
    if (origin.equals(JVM_ORIGIN)) {
      PasswordAuthentication known =
          Authenticator.requestPasswordAuthentication(
              host, address, port, "https", "", null, null, RequestorType.PROXY);
      credentials =
          known == null ? null : known.getUserName() + ":" + new String(known.getPassword());
    }
    return credentials == null
        ? ""
        : "Proxy-Authorization: Basic "
            + Base64.getEncoder().encodeToString(credentials.getBytes(UTF_8))
            + "\r\n";
  }

  /** Reads the head of the response byte by byte: the server's bytes follow it. */
  private static String readHead(SocketChannel socket) throws IOException {
    var head = new StringBuilder();
    var next = ByteBuffer.allocate(1);
    while (head.indexOf("\r\n\r\n", head.length() - 4) < 0) {
      if (head.length() == HEAD_BYTES_MAX || socket.read(next.clear()) < 0) {
        throw new IOException("the proxy does not reply in HTTP");
      }
      head.append((char) Byte.toUnsignedInt(next.get(0)));
    }
    return head.toString();
  }

  /** Returns the address and its origin, without the password. */
  @Override
  public String toString() {
    return "%s:%d (from %s)".formatted(host, port, origin);
  }
}
