package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;

/** The stream of a watch, a followed leader or a session. Its owner continues on a new stream. */
interface ResumableStream {
  /** Returns the server of the last reply; 0 before the first one. */
  int serverId();

  /** Ends the stream. The owner must not blame the server or the connection for this failure. */
  void abandon(Failure failure);
}
