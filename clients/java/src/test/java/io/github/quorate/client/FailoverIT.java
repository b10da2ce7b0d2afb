package io.github.quorate.client;

import static io.github.quorate.client.Options.initial;
import static io.github.quorate.client.Options.withData;
import static io.github.quorate.client.Ports.freeAddress;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.internal.Address;
import io.github.quorate.client.internal.ChannelTimes;
import io.github.quorate.client.internal.Credentials;
import io.github.quorate.client.internal.Network;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.StartRules;
import io.github.quorate.client.testing.QuorateServer;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class FailoverIT {
  private static final int WRITES = 150;

  @Test
  void lossOfTheLeaderFailsNoCallAndLosesNoEvent() throws IOException, InterruptedException {
    try (var ensemble = TestEnsemble.start(3);
        var client = ensemble.connect();
        Session session = client.openSession(LONG);
        Lock lock = session.lock("/locks/a")) {
      client.create("/number", "0");
      List<String> seen = new CopyOnWriteArrayList<>();
      CompletableFuture<Void> following;
      try (Watch watch = client.watch("/number", initial(), withData())) {
        following = watch.listen(task -> new Thread(task).start(), event -> record(seen, event));
        for (int i = 1; i <= WRITES; i++) {
          if (i == WRITES / 3) {
            ensemble.killLeader();
          }
          String next = Integer.toString(i);
          session.transaction(t -> t.check(lock).set("/number", next));
        }
        until(() -> seen.size() > WRITES);
      }
      following.join();
      List<String> expected = IntStream.rangeClosed(0, WRITES).mapToObj(Integer::toString).toList();
      assertEquals(expected, seen);
      assertTrue(lock.isHeld());
    }
  }

  private static void record(List<String> seen, Event event) {
    if (event.stat() != null) {
      seen.add(event.text());
    }
  }

  @Test
  void firstReadSucceedsAfterTheServerHasLostItsData() throws IOException, InterruptedException {
    try (var before = new QuorateServer("--grpc", freeAddress()).start();
        var after = new QuorateServer().start()) {
      var servers =
          List.of(
              Address.parse(before.grpcAddress(), false),
              Address.parse(after.grpcAddress(), false));
      var settings =
          new Settings(
              servers,
              Tls.systemTrust()::read,
              /* serverName= */ null,
              new Credentials(null, null),
              LONG,
              LONG,
              /* failFast= */ false,
              Network.ofSystem(),
              ChannelTimes.DEFAULT,
              StartRules.DEFAULT);
      try (var client = new QuorateClient(settings)) {
        for (int i = 0; i < 10; i++) {
          client.create("/" + i, "");
        }
        before.close();
        assertTrue(client.exists("/0").isEmpty());
      }
    }
  }
}
