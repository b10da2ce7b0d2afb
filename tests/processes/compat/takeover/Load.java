// Clients with Curator that write until standard input ends: `Load.java ADDRESSES FIRST_CLIENT COUNT`.
//
// Prints a line for each write, as `load.rs` describes. Fails if a session or a lock is lost, or if a watch or a cache
// misses a change.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.LockInternalsDriver;
import org.apache.curator.framework.recipes.locks.PredicateResults;
import org.apache.curator.framework.recipes.locks.StandardLockInternalsDriver;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

public final class Load {
    private static final List<String> REGISTERS =
            List.of("/registers/0", "/registers/1", "/registers/2", "/registers/3");
    private static final int PAUSE_MS = 20;
    private static final int TIMEOUT_MS = 40_000;

    private static final LockInternalsDriver SHARED_LOCK = new StandardLockInternalsDriver() {
        /** Orders the contenders of kazoo and of Curator by their numbers. */
        @Override
        public String fixForSorting(String name, String lockName) {
            return name.substring(name.length() - 10);
        }

        /** Deletes its own earlier znode, as `load.rs` explains. */
        @Override
        public PredicateResults getsTheLock(CuratorFramework client, List<String> children, String own, int leases)
                throws Exception {
            for (String child : children) {
                if (child.startsWith(own.substring(0, own.length() - 10)) && !child.equals(own)) {
                    client.delete().quietly().forPath("/locks/shared/" + child);
                }
            }
            return super.getsTheLock(client, children, own, leases);
        }
    };

    private static final Map<CuratorFramework, Long> SESSIONS = new LinkedHashMap<>();
    private static volatile boolean stopping;

    private interface Task {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        String addresses = arguments[0];
        int firstClient = Integer.parseInt(arguments[1]);
        List<CuratorFramework> writers = new ArrayList<>();
        while (writers.size() < Integer.parseInt(arguments[2])) {
            writers.add(connect(addresses));
        }
        CuratorFramework first = writers.get(0);
        CuratorFramework last = writers.get(writers.size() - 1);
        CuratorFramework competitor = connect(addresses);
        for (String path : List.of("/log", "/locks", "/locks/shared", "/registers", "/signal")) {
            first.create().forPath(path, bytes(0));
        }
        for (String path : REGISTERS) {
            first.create().forPath(path, bytes(0));
        }
        new InterProcessMutex(first, "/locks/held").acquire();
        CuratorCache cache = CuratorCache.bridgeBuilder(last, "/registers").build();
        cache.start();

        List<Thread> threads = new ArrayList<>();
        for (CuratorFramework writer : writers) {
            threads.add(start(() -> write(writer, firstClient + writers.indexOf(writer))));
        }
        threads.add(start(() -> compete(competitor)));
        threads.add(start(() -> signal(first, last)));
        System.in.readAllBytes();
        stopping = true;
        for (Thread thread : threads) {
            thread.join();
        }

        check(!new InterProcessMutex(last, "/locks/held").acquire(0, TimeUnit.SECONDS), "the lock was not kept");
        for (String path : REGISTERS) {
            int version = last.checkExists().forPath(path).getVersion();
            long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS);
            while (cache.get(path).map(znode -> znode.getStat().getVersion()).orElse(-1) < version) {
                check(System.nanoTime() < deadline, "the cache has missed a change of " + path);
                Thread.sleep(PAUSE_MS);
            }
        }
        cache.close();
        for (CuratorFramework client : SESSIONS.keySet()) {
            check(handle(client).getSessionId() == SESSIONS.get(client), "a client has another session");
            client.close();
        }
    }

    /** Opens a session that must last. */
    private static CuratorFramework connect(String addresses) throws Exception {
        CuratorFramework client =
                CuratorFrameworkFactory.newClient(addresses, TIMEOUT_MS, TIMEOUT_MS, new RetryForever(50));
        client.getConnectionStateListenable()
                .addListener((any, state) -> check(state != ConnectionState.LOST, "a session was lost"));
        client.start();
        client.blockUntilConnected();
        SESSIONS.put(client, handle(client).getSessionId());
        return client;
    }

    /** Writes without Curator's retries, so that each write is sent once. */
    private static void write(CuratorFramework client, int number) throws Exception {
        ZooKeeper zookeeper = handle(client);
        for (long next = (number + 1) * 1_000_000L; pause(); next++) {
            long value = next;
            if (value % 2 == 1) {
                String prefix = "/log/" + value + "-";
                record("log", number, Long.toString(value), () ->
                        zookeeper.create(prefix, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL));
                continue;
            }
            String path = REGISTERS.get(ThreadLocalRandom.current().nextInt(REGISTERS.size()));
            int expected = value % 4 == 0 ? retry(() -> zookeeper.exists(path, false)).getVersion() : -1;
            record("set", number, path + " " + value + " " + expected, () -> {
                Stat stat = zookeeper.setData(path, bytes(value), expected);
                return stat.getVersion() + " " + stat.getMzxid();
            });
        }
    }

    private static void record(String kind, int number, String subject, Callable<String> write) throws Exception {
        long start = System.nanoTime();
        String result;
        try {
            result = write.call();
        } catch (KeeperException.BadVersionException refused) {
            result = "bad-version";
        } catch (KeeperException.ConnectionLossException lost) {
            result = "lost";
        }
        System.out.println(kind + " " + number + " " + start + " " + System.nanoTime() + " " + subject + " " + result);
    }

    /** Takes a lock in turns with the other programs. Its holder has to find no other one. */
    private static void compete(CuratorFramework client) throws Exception {
        InterProcessMutex lock = new InterProcessMutex(client, "/locks/shared", SHARED_LOCK);
        while (pause()) {
            check(lock.acquire(TIMEOUT_MS, TimeUnit.MILLISECONDS), "the lock is not passed on");
            try {
                client.create().withMode(CreateMode.EPHEMERAL).forPath("/locks/holder");
            } catch (KeeperException.NodeExistsException exists) {
                long owner = client.checkExists().forPath("/locks/holder").getEphemeralOwner();
                check(owner == SESSIONS.get(client), "two clients hold the lock");
            }
            client.delete().quietly().forPath("/locks/holder");
            lock.release();
        }
    }

    /** Writes each value when a watch has reported the one before. A reconnection causes no read. */
    private static void signal(CuratorFramework writer, CuratorFramework watcher) throws Exception {
        BlockingQueue<Object> changes = new LinkedBlockingQueue<>();
        Watcher watch = event -> {
            if (event.getType() == Watcher.Event.EventType.NodeDataChanged) {
                changes.add(event);
            }
        };
        for (long value = 1; !stopping; value++) {
            retry(() -> handle(watcher).getData("/signal", watch, null));
            // Without a pause, the watch would rarely be set while the connection is lost.
            pause();
            writer.setData().forPath("/signal", bytes(value));
            check(changes.poll(TIMEOUT_MS, TimeUnit.MILLISECONDS) != null, "the watch has missed " + value);
        }
    }

    private static <T> T retry(Callable<T> read) throws Exception {
        while (true) {
            try {
                return read.call();
            } catch (KeeperException.ConnectionLossException lost) {
                continue;
            }
        }
    }

    private static Thread start(Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (Exception failure) {
                failure.printStackTrace();
                check(false, "a request has failed");
            }
        });
        thread.start();
        return thread;
    }

    /** Returns whether to go on. */
    private static boolean pause() throws InterruptedException {
        Thread.sleep(PAUSE_MS);
        return !stopping;
    }

    private static ZooKeeper handle(CuratorFramework client) throws Exception {
        return client.getZookeeperClient().getZooKeeper();
    }

    private static byte[] bytes(long value) {
        return Long.toString(value).getBytes(UTF_8);
    }

    private static void check(boolean holds, String error) {
        if (!holds) {
            System.err.println("Load.java: " + error);
            Runtime.getRuntime().halt(1);
        }
    }
}
