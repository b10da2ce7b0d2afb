package io.github.quorate.client;

import static io.github.quorate.client.Options.ifMzxid;
import static io.github.quorate.client.Options.withParents;

import io.github.quorate.client.internal.Backoff;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Changes the text of a znode without losing changes of other clients. */
record Update(ZnodeOperations znodes, String path) {

  String run(UnaryOperator<@Nullable String> change) {
    for (int conflicts = 1; ; conflicts++) {
      Znode old = read();
      String text = change.apply(old == null ? null : old.text());
      if (text == null) {
        throw new IllegalArgumentException("the function returned null for " + path);
      }
      if (write(old, text)) {
        return text;
      }
      Blocking.sleep(Backoff.CONFLICT.delay(conflicts));
    }
  }

  private @Nullable Znode read() {
    try {
      return znodes.get(path);
    } catch (NoNodeException e) {
      return null;
    }
  }

  /** Returns false if another client has changed the znode. */
  private boolean write(@Nullable Znode old, String text) {
    try {
      if (old == null) {
        znodes.create(path, text, withParents());
      } else {
        znodes.set(path, text, ifMzxid(old.stat().mzxid()));
      }
      return true;
    } catch (NodeExistsException | BadVersionException | NoNodeException e) {
      // A delayed attempt at a creation can still succeed. One at a replacement cannot: an mzxid
      // never comes back.
      if (old == null && e.maybeApplied()) {
        throw e;
      }
      return false;
    }
  }
}
