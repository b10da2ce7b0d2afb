package io.github.quorate.client.internal;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Map;

/**
 * What the system tells about the way to a server.
 *
 * @param environment has the variables that name an {@link HttpProxy}
 */
public record Network(NameService names, Map<String, String> environment) {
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
