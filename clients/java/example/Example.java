import static io.github.quorate.client.Options.*;

import io.github.quorate.client.BadVersionException;
import io.github.quorate.client.Child;
import io.github.quorate.client.Event;
import io.github.quorate.client.QuorateClient;
import io.github.quorate.client.Znode;
import java.time.Duration;

public class Example {
  public static void main(String... addresses) {
    try (var client = QuorateClient.connect(addresses)) { // without addresses: 127.0.0.1:7181
      client.create("/config/limit", "100", withParents());
      Znode limit = client.get("/config/limit");
      client.set("/config/limit", "200", ifMzxid(limit.stat().mzxid())); // only if unchanged
      try {
        client.set("/config/limit", "300", ifMzxid(limit.stat().mzxid()));
      } catch (BadVersionException e) {
        System.out.println("changed meanwhile: " + e.path());
      }
      // All or nothing.
      client.transaction(
          t -> t.check("/config/limit", ifVersion(1)).create("/config/color", "red"));
      for (Child child : client.children("/config", withData())) {
        System.out.println("child " + child.name() + " = " + child.text());
      }

      // Ephemeral znodes and locks end with their session.
      try (var session = client.openSession(Duration.ofSeconds(10))) {
        try (var lock = session.lock("/locks/report", Duration.ofSeconds(30))) {
          client.transaction(t -> t.check(lock).set("/report", "by the holder", orCreate()));
        }
        // The thread is interrupted if leadership is lost.
        session.lead("/leaders/cron", leadership -> System.out.println("leading"));
      }

      // Copies in memory, which follow all changes.
      var services = client.services("/services");
      try (var registration = services.register("search", "host-7", "10.0.0.7:80");
          var search = services.follow("search");
          var cached = client.cache("/config/limit", text -> Integer.parseInt(text.strip()))) {
        System.out.println(search.pick().orElseThrow().text() + " with limit " + cached.value());
      }

      // Continues without gaps when servers fail.
      try (var watch = client.watch("/config", recursive(), initial())) {
        for (Event event : watch) {
          System.out.println(event.type() + " " + event.path());
          if (event.type() == Event.Type.SYNCED) {
            break; // The present state is complete, and changes would follow.
          }
        }
      }
      client.delete("/config", withDescendants());
    }
  }
}
