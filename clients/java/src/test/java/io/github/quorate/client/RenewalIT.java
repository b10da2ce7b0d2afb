package io.github.quorate.client;

import static io.github.quorate.client.Options.initial;
import static io.github.quorate.client.Options.orCreate;
import static io.github.quorate.client.Options.withData;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static io.github.quorate.client.Waiting.until;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.parallel.ExecutionMode.CONCURRENT;

import io.github.quorate.client.testing.QuorateServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;

/** What a client holds has to outlive its credentials and its streams. */
@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class RenewalIT {
  /** Servers accept a token for this time after its expiry. */
  private static final int LEEWAY_SECONDS = 30;

  private static String encode(byte[] bytes) {
    return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
  }

  private static String mint(KeyPair key, int seconds) throws Exception {
    long now = Instant.now().getEpochSecond() - LEEWAY_SECONDS;
    String claims =
        "{'iss':'local','aud':'quorate','sub':'alice','scope':'%s','iat':%d,'exp':%d}"
            .formatted("znode:read znode:write", now, now + seconds)
            .replace('\'', '"');
    String text =
        encode("{\"alg\":\"EdDSA\"}".getBytes(UTF_8)) + "." + encode(claims.getBytes(UTF_8));
    var signature = Signature.getInstance("Ed25519");
    signature.initSign(key.getPrivate());
    signature.update(text.getBytes(UTF_8));
    return text + "." + encode(signature.sign());
  }

  @Test
  @Execution(CONCURRENT)
  void lockAndWatchOutliveTheFirstTokenOfAFile(@TempDir Path directory) throws Exception {
    KeyPair key = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
    Files.writeString(
        directory.resolve("local.pub"),
        "-----BEGIN PUBLIC KEY-----\n%s\n-----END PUBLIC KEY-----\n"
            .formatted(Base64.getEncoder().encodeToString(key.getPublic().getEncoded())));
    Path auth =
        Files.writeString(directory.resolve("auth.toml"), "[issuer.local]\nkeys = 'local.pub'");
    Path link = Files.createSymbolicLink(directory.resolve("token"), Path.of("first"));
    Path next = Files.createSymbolicLink(directory.resolve("next"), Path.of("second"));
    Files.writeString(directory.resolve("second"), mint(key, 600));
    try (var server = new QuorateServer("--zookeeper=none", "--auth=" + auth).start()) {
      assertThrows(QuorateException.class, () -> server.client().get("/"));
      Path first = Files.writeString(directory.resolve("first"), mint(key, 3));
      ClientBuilder builder = patientClient().addresses(server.grpcAddress());
      try (var client = builder.tokenFile(link).build();
          var unrenewed = builder.tokenFile(first).build()) {
        // The client reads the first token, and keeps it until the server rejects it.
        client.async().exists("/").exceptionally(expired -> Optional.empty()).join();
        Files.move(next, link, StandardCopyOption.ATOMIC_MOVE);
        Watch watch = client.watch("/a");
        Session session = client.openSession(LONG);
        Lock lock = session.lock("/lock");
        var expiry = assertThrows(QuorateException.class, () -> unrenewed.watch("/a").next());
        assertEquals(Reason.AUTH_FAILED, expiry.reason());
        session.transaction(t -> t.check(lock).create("/a", ""));
        assertEquals("/a", watch.next().orElseThrow().path());
        until(() -> session.state() != ConnectionState.SUSPENDED);
        assertTrue(lock.isHeld());

        Files.delete(first);
        assertThrows(QuorateException.class, () -> unrenewed.get("/a"));
        Files.writeString(first, mint(key, 600));
        unrenewed.get("/a");
      }
    }
  }

  @Test
  @Execution(CONCURRENT)
  void oldStreamsEndUnnoticed() throws Exception {
    try (var server = new QuorateServer("--watch-age-max-ms", "1000").start();
        var reader = patientClient().addresses(server.grpcAddress()).build();
        Watch watch = reader.watch("/n", initial(), withData());
        Cache cache = reader.cache("/n");
        Lock lock = server.client().openSession(LONG).lock("/lock")) {
      assertEquals(Event.Type.SYNCED, watch.next().orElseThrow().type());
      List<Object> problems = new CopyOnWriteArrayList<>();
      watch.health().onChange(stale -> stale.ifPresent(problems::add));
      cache.health().onChange(stale -> stale.ifPresent(problems::add));
      lock.lost().thenAccept(problems::add);
      Instant end = Instant.now().plusMillis(2_500);
      for (int i = 0; Instant.now().isBefore(end); i++) {
        String text = Integer.toString(i);
        reader.transaction(t -> t.check(lock).set("/n", text, orCreate()));
        assertEquals(text, watch.next().orElseThrow().text());
        until(() -> cache.get("/n").map(Znode::text).equals(Optional.of(text)));
      }
      assertEquals(List.of(), problems);
    }
  }
}
