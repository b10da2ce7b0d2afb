package io.github.quorate.client;

import java.io.IOException;
import java.net.BindException;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Ports that no other test gets while this JVM runs, as in {@code
 * tests/processes/harness/ports.rs}.
 */
public final class Ports {
  /** The UDP port of the same number reserves a TCP port. */
  private static final List<DatagramSocket> RESERVATIONS = new ArrayList<>();

  private Ports() {}

  /** Returns the first of {@code count} consecutive ports. */
  public static synchronized int freePorts(int count) throws IOException {
    int first = ThreadLocalRandom.current().nextInt(20_000, 25_000 - count);
    for (int port = first; port < first + count; port++) {
      var address = new InetSocketAddress("127.0.0.1", port);
      try (var probe = new Socket()) {
        RESERVATIONS.add(new DatagramSocket(address));
        probe.bind(address);
      } catch (BindException taken) {
        return freePorts(count);
      }
    }
    return first;
  }

  public static String freeAddress() throws IOException {
    return "127.0.0.1:" + freePorts(1);
  }
}
