package io.github.quorate.client;

/**
 * The writes that a read has to see. The default is {@link #LINEARIZABLE} until a write or a
 * linearizable read of the client has succeeded, and {@link #SESSION} from then on.
 */
public enum Consistency {
  /** None in particular: the server returns its own state, however old, even without a quorum. */
  LOCAL,
  /**
   * All writes that this client has received a reply to, and all writes of other clients that are
   * older than 5 s. Reads never go back in time.
   */
  SESSION,
  /** All writes that any client has received a reply to. */
  LINEARIZABLE
}
