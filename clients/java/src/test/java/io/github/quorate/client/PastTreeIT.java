package io.github.quorate.client;

import static io.github.quorate.client.Options.atTime;
import static io.github.quorate.client.Options.atZxid;
import static io.github.quorate.client.Options.withData;
import static io.github.quorate.client.Options.withDescendants;
import static io.github.quorate.client.Options.withParents;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.Options.TreeOption;
import io.github.quorate.client.testing.QuorateServer;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.extension.RegisterExtension;

@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class PastTreeIT {
  @RegisterExtension
  static final QuorateServer server = new QuorateServer("--history-bytes", "1MiB");

  private final QuorateClient client = server.client();

  @Test
  void deletedTreeIsReadAsItWas() {
    client.create("/clock", "");
    Stat created = client.create("/a/b", "old", withParents()).stat();
    // The deletion has to be in a later millisecond of the leader's clock.
    until(() -> client.set("/clock", "").modified().isAfter(created.created()));
    client.delete("/a", withDescendants());

    for (TreeOption point : List.of(atZxid(created.czxid()), atTime(created.created()))) {
      List<TreeNode> blocking = client.tree("/a", withData(), point);
      List<TreeNode> async = client.async().tree("/a", withData(), point).join();
      for (List<TreeNode> nodes : List.of(blocking, async)) {
        assertEquals(List.of("/a", "/a/b"), nodes.stream().map(TreeNode::path).toList());
        assertEquals("old", nodes.get(1).text());
      }
    }
  }

  @Test
  void znodeThatDidNotExistThenIsMissing() {
    Stat before = client.create("/earlier", "").stat();
    client.create("/later", "");
    assertThrows(NoNodeException.class, () -> client.tree("/later", atZxid(before.czxid())));
  }

  @Test
  void treeBeforeTheHistoryIsCompacted() {
    Stat created = client.create("/large", "").stat();
    for (int i = 0; i < 30; i++) {
      client.set("/large", new byte[100_000]);
    }
    for (TreeOption point : List.of(atZxid(created.czxid()), atZxid(0), atTime(Instant.EPOCH))) {
      var failure = assertThrows(QuorateException.class, () -> client.tree("/large", point));
      assertEquals(Reason.COMPACTED, failure.reason());
      assertTrue(failure.getMessage().contains("reaches back to"), failure.getMessage());
    }
  }
}
