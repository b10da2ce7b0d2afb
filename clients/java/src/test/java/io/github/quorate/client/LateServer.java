package io.github.quorate.client;

import io.github.quorate.client.testing.QuorateServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;

/** A server whose port is reserved, and refuses connections until it starts. */
final class LateServer implements AutoCloseable {
  private final Socket reservation = new Socket();
  final String address;
  final QuorateServer server;

  LateServer() throws IOException {
    // On Linux, the server can then listen on the port while this socket keeps others away.
    reservation.setReuseAddress(true);
    reservation.bind(new InetSocketAddress("127.0.0.1", 0));
    address = "127.0.0.1:" + reservation.getLocalPort();
    server = new QuorateServer("--grpc", address);
  }

  void start() throws IOException, InterruptedException {
    if (!System.getProperty("os.name").equals("Linux")) {
      reservation.close();
    }
    server.start();
  }

  @Override
  public void close() throws IOException {
    server.close();
    reservation.close();
  }
}
