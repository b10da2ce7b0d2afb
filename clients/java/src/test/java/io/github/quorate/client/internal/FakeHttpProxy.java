package io.github.quorate.client.internal;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** An HTTP proxy that connects each CONNECT to one port on loopback, regardless of its target. */
public final class FakeHttpProxy implements AutoCloseable {
  /** The head of each request. */
  public final List<String> requests = new CopyOnWriteArrayList<>();

  volatile String status = "200 OK";

  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());

  public FakeHttpProxy(int serverPort) throws IOException {
    start(
        () -> {
          while (true) {
            Socket client = listener.accept();
            start(() -> serve(client, serverPort));
          }
        });
  }

  public int port() {
    return listener.getLocalPort();
  }

  private void serve(Socket client, int serverPort) throws IOException {
    try (client;
        var server = new Socket(InetAddress.getLoopbackAddress(), serverPort)) {
      var head = new StringBuilder();
      while (head.indexOf("\r\n\r\n") < 0) {
        int next = client.getInputStream().read();
        if (next < 0) {
          return;
        }
        head.append((char) next);
      }
      requests.add(head.toString());
      client
          .getOutputStream()
          .write(("HTTP/1.1 " + status + "\r\ncontent-length: 0\r\n\r\n").getBytes(US_ASCII));
      if (status.startsWith("200")) {
        start(() -> server.getInputStream().transferTo(client.getOutputStream()));
        client.getInputStream().transferTo(server.getOutputStream());
      }
    }
  }

  private interface Work {
    void run() throws IOException;
  }

  private static void start(Work work) {
    var thread =
        new Thread(
            () -> {
              try {
                work.run();
              } catch (IOException e) {
                // The socket was closed.
              }
            });
    thread.setDaemon(true);
    thread.start();
  }

  @Override
  public void close() throws IOException {
    listener.close();
  }
}
