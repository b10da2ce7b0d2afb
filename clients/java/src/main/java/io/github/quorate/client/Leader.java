package io.github.quorate.client;

import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The candidate that leads an election, or the first holder of a lock. Two results are equal only
 * if they have the same array, so compare their tokens.
 *
 * @param path path of its znode
 * @param data what it has published, such as its address; null if there is nothing, or if the
 *     caller may not read its znode
 * @param token its fencing token; 0 if the caller may not read its znode
 * @param sessionId its session; 0 if the caller may not read its znode
 */
public record Leader(String path, byte @Nullable [] data, long token, long sessionId) {
  /** The data as UTF-8 text; empty for null data. */
  public String text() {
    return data == null ? "" : new String(data, StandardCharsets.UTF_8);
  }
}
