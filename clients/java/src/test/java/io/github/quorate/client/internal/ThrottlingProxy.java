package io.github.quorate.client.internal;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/** A link of at most 100 kB/s in each direction. Its sockets buffer what has not passed yet. */
final class ThrottlingProxy implements AutoCloseable {
  private static final int CHUNK_BYTES = 2_000;
  private static final long PAUSE_MILLIS = 20;

  final AtomicInteger connections = new AtomicInteger();

  /** Bytes from the server after which the first connection passes nothing more to the client. */
  final AtomicLong bytesUntilHang = new AtomicLong(Long.MAX_VALUE);

  private final ServerSocket listener = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();

  ThrottlingProxy(int serverPort) throws IOException {
    threads.submit(() -> accept(serverPort));
  }

  Address address() {
    return new Address("127.0.0.1", listener.getLocalPort(), false);
  }

  private Void accept(int serverPort) throws IOException {
    while (true) {
      Socket client = listener.accept();
      sockets.add(client);
      var server = new Socket(InetAddress.getLoopbackAddress(), serverPort);
      sockets.add(server);
      boolean isFirst = connections.incrementAndGet() == 1;
      AtomicLong allowed = isFirst ? bytesUntilHang : new AtomicLong(Long.MAX_VALUE);
      threads.submit(() -> pass(client, server, new AtomicLong(Long.MAX_VALUE)));
      threads.submit(() -> pass(server, client, allowed));
    }
  }

  private static Void pass(Socket from, Socket to, AtomicLong allowedBytes)
      throws IOException, InterruptedException {
    to.setTcpNoDelay(true);
    var chunk = new byte[CHUNK_BYTES];
    while (true) {
      int length = from.getInputStream().read(chunk);
      if (length < 0) {
        to.close();
        return null;
      }
      if (allowedBytes.addAndGet(-length) < 0) {
        return null;
      }
      to.getOutputStream().write(chunk, 0, length);
      Thread.sleep(PAUSE_MILLIS);
    }
  }

  @Override
  public void close() throws IOException {
    listener.close();
    threads.shutdownNow();
    for (Socket socket : sockets) {
      socket.close();
    }
  }
}
