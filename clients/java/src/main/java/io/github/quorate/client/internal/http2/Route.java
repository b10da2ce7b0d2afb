package io.github.quorate.client.internal.http2;

import java.io.IOException;
import java.nio.channels.SocketChannel;

/** The way to a server. */
@FunctionalInterface
public interface Route {
  /** Connects a blocking socket, so that its next bytes reach the server. */
  void connect(SocketChannel socket) throws IOException;
}
