package io.github.quorate.client.internal;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;
import java.util.function.LongConsumer;

/** A link of at most 100 kB/s in each direction. Its sockets buffer what has not passed yet. */
final class ThrottlingProxy implements AutoCloseable {
  private static final int CHUNK_BYTES = 2_000;
  private static final long PAUSE_MILLIS = 20;

  /** More than any handshake has, and enough for the client to see that the transfer is slow. */
  private static final int DOWNLOAD_BYTES = 20_000;

  final AtomicInteger connections = new AtomicInteger();

  /** Completes once a large message from the server is arriving at the client. */
  final CompletableFuture<Void> downloading = new CompletableFuture<>();

  /** Bytes from the server after which the first connection passes nothing more to the client. */
  final AtomicLong bytesUntilHang = new AtomicLong(Long.MAX_VALUE);

  /** Completes when the client has closed its second connection. */
  final CompletableFuture<Void> secondClosed = new CompletableFuture<>();

  /** Tells by its number, from 1, whether a connection holds back the bytes of the server. */
  volatile IntPredicate isPaused = number -> false;

  /** For each connection, the bytes from the server that may still pass. */
  private final List<AtomicLong> allowances = new CopyOnWriteArrayList<>();

  private final ServerSocket listener = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();

  ThrottlingProxy(int serverPort) throws IOException {
    threads.submit(() -> accept(serverPort));
  }

  Address address() {
    return new Address("127.0.0.1", listener.getLocalPort(), false);
  }

  /** Lets the existing connections pass nothing more to the client, without closing them. */
  void dropConnections() {
    allowances.forEach(allowed -> allowed.set(0));
  }

  private Void accept(int serverPort) throws IOException {
    while (true) {
      Socket client = listener.accept();
      sockets.add(client);
      var server = new Socket(InetAddress.getLoopbackAddress(), serverPort);
      sockets.add(server);
      int number = connections.incrementAndGet();
      AtomicLong allowed = number == 1 ? bytesUntilHang : new AtomicLong(Long.MAX_VALUE);
      allowances.add(allowed);
      threads.submit(
          () -> {
            try {
              return pass(client, server, new AtomicLong(Long.MAX_VALUE), () -> false, total -> {});
            } finally {
              if (number == 2) {
                secondClosed.complete(null);
              }
            }
          });
      threads.submit(
          () -> pass(server, client, allowed, () -> isPaused.test(number), this::onDownloaded));
    }
  }

  private void onDownloaded(long totalBytes) {
    if (totalBytes >= DOWNLOAD_BYTES) {
      downloading.complete(null);
    }
  }

  private static Void pass(
      Socket from,
      Socket to,
      AtomicLong allowedBytes,
      BooleanSupplier isHeld,
      LongConsumer onPassed)
      throws IOException, InterruptedException {
    to.setTcpNoDelay(true);
    var chunk = new byte[CHUNK_BYTES];
    long totalBytes = 0;
    while (true) {
      int length = from.getInputStream().read(chunk);
      if (length < 0) {
        to.close();
        return null;
      }
      while (isHeld.getAsBoolean()) {
        Thread.sleep(PAUSE_MILLIS);
      }
      if (allowedBytes.addAndGet(-length) < 0) {
        return null;
      }
      to.getOutputStream().write(chunk, 0, length);
      totalBytes += length;
      onPassed.accept(totalBytes);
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
