package io.github.quorate.client.internal;

import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;

/** The address of a server's gRPC API. */
public record Address(String host, int port, boolean isEncrypted) {
  private static final String PLAIN = "http://";
  private static final String ENCRYPTED = "https://";

  /**
   * Parses {@code host:port}, which {@code https://} or {@code http://} can precede.
   *
   * @param encryptedByDefault whether an address without a scheme uses TLS
   */
  public static Address parse(String text, boolean encryptedByDefault) {
    boolean isPlain = text.startsWith(PLAIN);
    boolean isEncrypted = text.startsWith(ENCRYPTED);
    String rest = text.substring(isEncrypted ? ENCRYPTED.length() : isPlain ? PLAIN.length() : 0);
    String hostAndPort = rest.endsWith("/") ? rest.substring(0, rest.length() - 1) : rest;
    int colon = hostAndPort.lastIndexOf(':');
    if (colon < 1 || hostAndPort.contains("/")) {
      throw invalid(text);
    }
    String name = hostAndPort.substring(0, colon);
    boolean isBracketed = name.startsWith("[") && name.endsWith("]");
    String host = isBracketed ? name.substring(1, name.length() - 1) : name;
    int port = parsePort(text, hostAndPort.substring(colon + 1));
    return new Address(host, port, isEncrypted || (encryptedByDefault && !isPlain));
  }

  private static int parsePort(String address, String text) {
    try {
      int port = Integer.parseInt(text);
      if (port > 0 && port < 65_536) {
        return port;
      }
    } catch (NumberFormatException e) {
      // Same advice as for a port out of range.
    }
    throw invalid(address);
  }

  private static IllegalArgumentException invalid(String text) {
    return new IllegalArgumentException(
        "\"" + text + "\" is not an address: write host:port, or https://host:port for TLS");
  }

  /** Whether the host is a name or an IP address. */
  boolean hasValidHost() {
    try {
      // Names of containers can have underscores, which the TLS of the JDK refuses.
      String name = isEncrypted ? host : host.replace('_', 'x');
      return new URI(null, name, null, null).getHost() != null;
    } catch (URISyntaxException e) {
      return false;
    }
  }

  /** Whether others on the network can read connections to this address. */
  boolean isExposed() {
    return !isEncrypted && !isLoopback();
  }

  private boolean isLoopback() {
    boolean isLiteral = host.contains(":") || host.matches("[0-9.]+");
    try {
      // Literal addresses need no name service.
      return host.equalsIgnoreCase("localhost")
          || (isLiteral && InetAddress.getByName(host).isLoopbackAddress());
    } catch (UnknownHostException e) {
      return false;
    }
  }

  /** Returns {@code host:port}, with brackets around an IPv6 address. */
  String authority() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }

  /** Returns the address as users write it. */
  @Override
  public String toString() {
    return (isEncrypted ? ENCRYPTED : "") + authority();
  }
}
