// `java -cp JARS CuratorContender.java ADDRESSES`: the program `contender` with Curator, as far as the matrix uses it.
// `docs/developing/client-libraries.md` describes its input and output.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryUntilElapsed;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

record CuratorContender(CuratorFramework client, String operation) {
    static final int SESSION_TIMEOUT_MS = 1_000 * Integer.parseInt(System.getenv("SESSION_SECONDS"));
    static final int RETRY_TIME_MS = 60_000;
    static final long DAWDLER_PAUSE_NANOS = 15_000_000_000L;

    interface Call {
        Object make() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(arguments[0])
                .sessionTimeoutMs(SESSION_TIMEOUT_MS)
                .connectionTimeoutMs(SESSION_TIMEOUT_MS)
                .retryPolicy(new RetryUntilElapsed(RETRY_TIME_MS, 200))
                // The addresses that the servers announce would bypass the link.
                .ensembleTracker(false)
                .build();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        // The first line is the ping, and the client connects only for the second.
        input.readLine();
        System.out.println("{}");
        String line = input.readLine();
        client.start();
        for (; line != null; line = input.readLine()) {
            new Thread(new CuratorContender(client, line)::run).start();
        }
        System.exit(0);
    }

    void run() {
        switch (field("op")) {
            case "consume" -> consume(field("kind"), field("path"));
            case "read" -> report(() -> client.getData().forPath(field("path")));
            // With protection, a retry finds the znode of an earlier attempt.
            case "append" -> report(() -> client.create()
                    .withProtection()
                    .withMode(CreateMode.PERSISTENT_SEQUENTIAL)
                    .forPath(field("path"), new byte[Integer.parseInt(field("size"))]));
            case "pipeline" -> pipeline();
            default -> throw new IllegalArgumentException(operation);
        }
    }

    void consume(String kind, String path) {
        switch (kind) {
            case "worker", "waiter" -> hold(path);
            case "cache" -> cache(path);
            default -> countChildren(path, kind.equals("dawdler"));
        }
    }

    void hold(String path) {
        CountDownLatch lost = new CountDownLatch(1);
        client.getConnectionStateListenable().addListener((it, state) -> {
            if (state == ConnectionState.LOST) {
                lost.countDown();
            }
        });
        try {
            new InterProcessMutex(client, path).acquire();
            write(path, "shows", "held");
            lost.await();
            write(path, "ended", "LOST");
        } catch (Exception e) {
            write(path, "ended", e.getClass().getSimpleName());
        }
    }

    void cache(String path) {
        client.getConnectionStateListenable()
                .addListener((it, state) -> write(path, "stale", state.isConnected() ? null : state.name()));
        CuratorCache cache = CuratorCache.build(client, path, CuratorCache.Options.SINGLE_NODE_CACHE);
        cache.listenable().addListener((type, before, now) -> write(path, "shows", new String(now.getData())));
        cache.start();
        write(path, "stale", null);
    }

    void countChildren(String path, boolean pauses) {
        AtomicBoolean isPauseDue = new AtomicBoolean(pauses);
        CuratorCache cache = CuratorCache.build(client, path);
        CuratorCacheListener listener = (type, before, now) -> {
            write(path, "shows", String.valueOf(cache.size() - 1));
            if (isPauseDue.getAndSet(false)) {
                LockSupport.parkNanos(DAWDLER_PAUSE_NANOS);
            }
        };
        // On Curator's own thread, the pause would also hold back the other listeners.
        cache.listenable().addListener(listener, Executors.newSingleThreadExecutor());
        cache.start();
    }

    /** Uses ZooKeeper's own client, because Curator's retries would change the order. */
    void pipeline() {
        List<String> paths = Pattern.compile("\"(/[^\"]*)\"").matcher(operation).results().map(it -> it.group(1)).toList();
        for (String path : paths) {
            try {
                ZooKeeper zooKeeper = client.getZookeeperClient().getZooKeeper();
                zooKeeper.create(path, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL,
                        (code, it, context, name) -> report(path, code == 0 ? null : KeeperException.Code.get(code).name()),
                        null);
            } catch (Exception e) {
                report(path, e.getClass().getSimpleName());
            }
        }
    }

    void report(Call call) {
        try {
            // Curator returns null for a protected creation if the connection breaks again during its retry.
            report(field("path"), call.make() == null ? "NO_RESULT" : null);
        } catch (Exception e) {
            report(field("path"), e.getClass().getSimpleName());
        }
    }

    static void report(String path, String error) {
        System.out.println("{\"path\": \"" + path + "\", \"error\": " + quote(error) + ", \"maybe_applied\": true}");
    }

    static void write(String path, String name, String value) {
        System.out.println("{\"path\": \"" + path + "\", \"" + name + "\": " + quote(value) + "}");
    }

    static String quote(String text) {
        return text == null ? "null" : "\"" + text + "\"";
    }

    /** The text or the number in a field of the operation. */
    String field(String name) {
        Matcher found = Pattern.compile("\"" + name + "\":\"?([^\",}]*)").matcher(operation);
        if (!found.find()) {
            throw new IllegalArgumentException(operation);
        }
        return found.group(1);
    }
}
