package io.github.quorate.client.internal;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * What the system tells about the way to a server.
 *
 * @param environment has the variables that name an {@link HttpProxy}
 * @param headStart time after which the next address is tried, too
 */
public record Network(NameService names, Map<String, String> environment, Duration headStart) {
  /** See RFC 8305, section 5. */
  private static final Duration HEAD_START = Duration.ofMillis(250);

  public Network(NameService names, Map<String, String> environment) {
    this(names, environment, HEAD_START);
  }

  /** Finds the IP addresses of a host. Can block. */
  @FunctionalInterface
  public interface NameService {
    List<InetAddress> resolve(String host) throws UnknownHostException;
  }

  public static Network ofSystem() {
    return new Network(host -> List.of(InetAddress.getAllByName(host)), System.getenv());
  }

  /** Leaves out the environment: it can contain passwords. */
  @Override
  public String toString() {
    return "Network";
  }
}
