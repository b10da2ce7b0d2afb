// Uses the operations and the recipes of Curator, the most common client library in Java, also while connections break.
//
// - `java -cp JARS Recipes.java ADDRESS BREAKER`: a connection to BREAKER breaks all connections to ADDRESS. With a
//   token in the variable QUORATE_TOKEN, uses only a cache, locks and an election.
// - `java -cp JARS Recipes.java ADDRESS LOCK INCREMENTS`: only increments `/count` INCREMENTS times, each time under
//   the lock at LOCK, which clients of other libraries use at the same time.

import java.net.Socket;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.transaction.CuratorTransactionResult;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

class Recipes {
    static final int CLIENTS = 3;
    static final int REPETITIONS = 5;
    static final long TIMEOUT_S = 120;

    static String address;
    static String breaker;
    static final List<CuratorFramework> clients = new ArrayList<>();

    public static void main(String[] arguments) {
        // `exit` does not wait for Curator's threads, which outlive `main`.
        try {
            run(arguments);
            System.exit(0);
        } catch (Throwable error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    static void run(String[] arguments) throws Exception {
        address = arguments[0];
        if (arguments.length == 3) {
            incrementUnderLock(arguments[1], Integer.parseInt(arguments[2]));
            return;
        }
        breaker = arguments[1];
        String token = System.getenv("QUORATE_TOKEN");
        for (int i = 0; i < CLIENTS; i++) {
            CuratorFrameworkFactory.Builder builder = CuratorFrameworkFactory.builder().connectString(address)
                .namespace("curator").sessionTimeoutMs(30_000).connectionTimeoutMs(30_000)
                .retryPolicy(new RetryForever(50));
            if (token != null) builder.authorization("jwt", token.getBytes());
            CuratorFramework client = builder.build();
            client.start();
            clients.add(client);
        }
        if (token == null) operations(clients.get(0));
        cache();
        locks();
        elections();
        if (token == null) {
            counters();
            barriers();
            brokenConnections();
        }
        for (CuratorFramework client : clients) client.close();
        print("done");
    }

    /** `/inside` exists only while the lock is held, so a second holder of the lock fails to create it. */
    static void incrementUnderLock(String lock, int increments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(address, new RetryForever(50));
        client.start();
        InterProcessMutex mutex = new InterProcessMutex(client, lock);
        for (int i = 0; i < increments; i++) {
            mutex.acquire();
            client.create().withMode(CreateMode.EPHEMERAL).forPath("/inside");
            int count = Integer.parseInt(new String(client.getData().forPath("/count")));
            client.setData().forPath("/count", Integer.toString(count + 1).getBytes());
            client.delete().forPath("/inside");
            mutex.release();
        }
        client.close();
    }

    static void print(String format, Object... values) {
        System.out.println(String.format(format, values));
    }

    static void check(boolean holds, String failure) {
        if (!holds) throw new AssertionError(failure);
    }

    static void operations(CuratorFramework client) throws Exception {
        print("created %s", client.create().creatingParentsIfNeeded().forPath("/a/b/c", "one".getBytes()));
        print("created %s", client.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath("/a/s-"));
        client.create().creatingParentContainersIfNeeded().forPath("/container/child");
        // With protection, the name contains a random GUID, so it is not printed.
        String path = client.create().withProtection().withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath("/a/guarded-");
        check(path.matches("/a/_c_[-0-9a-f]{36}-guarded-0000000002"), "unexpected name of a protected znode: " + path);
        print("version %d", client.setData().withVersion(0).forPath("/a/b/c", "two".getBytes()).getVersion());
        try {
            client.setData().withVersion(0).forPath("/a/b/c");
        } catch (KeeperException error) {
            print("rejected: %s", error.code());
        }
        List<CuratorTransactionResult> results = client.transaction().forOperations(
            client.transactionOp().check().withVersion(1).forPath("/a/b/c"),
            client.transactionOp().create().forPath("/a/t"),
            client.transactionOp().setData().forPath("/a/t", "x".getBytes()),
            client.transactionOp().delete().forPath("/a/b/c"));
        for (CuratorTransactionResult result : results) {
            print("transaction: %s %s", result.getType(), result.getForPath());
        }
        try {
            client.transaction().forOperations(
                client.transactionOp().create().forPath("/a/u"), client.transactionOp().delete().forPath("/nothing"));
        } catch (KeeperException error) {
            for (var result : error.getResults()) print("failed transaction: %s", result.getClass().getSimpleName());
        }
        // The protected znode, which sorts first, is left out.
        print("children %s", sorted(client.getChildren().forPath("/a")).subList(1, 4));
        client.delete().deletingChildrenIfNeeded().forPath("/a");
        print("exists %s", client.checkExists().forPath("/a"));
    }

    static List<String> sorted(List<String> names) {
        List<String> copy = new ArrayList<>(names);
        Collections.sort(copy);
        return copy;
    }

    /** Prints the events of a cache, which uses a recursive watch. Between two events, all connections break. */
    static void cache() throws Exception {
        CuratorFramework writer = clients.get(1);
        writer.create().forPath("/cached", "0".getBytes());
        BlockingQueue<String> events = new LinkedBlockingQueue<>();
        try (CuratorCache cache = CuratorCache.build(clients.get(0), "/cached")) {
            cache.listenable().addListener((type, before, after) ->
                events.add(type + " " + (after == null ? before : after).getPath()));
            cache.start();
            print("cache: %s", next(events));
            writer.create().forPath("/cached/x");
            print("cache: %s", next(events));
            writer.setData().forPath("/cached/x", "1".getBytes());
            print("cache: %s", next(events));
            breakConnections();
            writer.setData().forPath("/cached", "2".getBytes());
            print("cache: %s", next(events));
            writer.delete().forPath("/cached/x");
            print("cache: %s", next(events));
        }
    }

    static String next(BlockingQueue<String> events) throws Exception {
        String event = events.poll(TIMEOUT_S, TimeUnit.SECONDS);
        check(event != null, "no event arrived in time");
        return event;
    }

    static void locks() throws Exception {
        AtomicInteger inside = new AtomicInteger();
        AtomicInteger acquisitions = new AtomicInteger();
        inAllClients(client -> {
            InterProcessMutex mutex = new InterProcessMutex(client, "/mutex");
            for (int i = 0; i < REPETITIONS; i++) {
                check(mutex.acquire(TIMEOUT_S, TimeUnit.SECONDS), "a client did not get the lock in time");
                check(inside.incrementAndGet() == 1, "two clients hold the lock");
                Thread.sleep(2);
                inside.decrementAndGet();
                acquisitions.incrementAndGet();
                mutex.release();
            }
        });
        print("mutex: %d acquisitions", acquisitions.get());
        InterProcessReadWriteLock lock0 = new InterProcessReadWriteLock(clients.get(0), "/rw");
        InterProcessReadWriteLock lock1 = new InterProcessReadWriteLock(clients.get(1), "/rw");
        lock0.readLock().acquire();
        print("read lock beside a reader: %s", lock1.readLock().acquire(TIMEOUT_S, TimeUnit.SECONDS));
        lock1.readLock().release();
        print("write lock beside a reader: %s", lock1.writeLock().acquire(200, TimeUnit.MILLISECONDS));
        lock0.readLock().release();
        print("write lock without a reader: %s", lock1.writeLock().acquire(TIMEOUT_S, TimeUnit.SECONDS));
        lock1.writeLock().release();
        InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(clients.get(0), "/semaphore", 2);
        Lease first = semaphore.acquire();
        Lease second = semaphore.acquire();
        print("third lease of two: %s", semaphore.acquire(200, TimeUnit.MILLISECONDS));
        semaphore.returnLease(first);
        semaphore.returnLease(semaphore.acquire());
        semaphore.returnLease(second);
    }

    static void elections() throws Exception {
        List<LeaderLatch> latches = new ArrayList<>();
        for (CuratorFramework client : clients) {
            LeaderLatch latch = new LeaderLatch(client, "/latch", "candidate " + latches.size());
            latch.start();
            latches.add(latch);
            // The next candidate joins only after this one, so the order of the leaders is known.
            while (latch.getParticipants().size() < latches.size()) Thread.sleep(5);
        }
        for (int i = 0; i < CLIENTS; i++) {
            check(latches.get(i).await(TIMEOUT_S, TimeUnit.SECONDS), "candidate " + i + " did not become leader");
            print("leader: %s", latches.get(i).getLeader().getId());
            latches.get(i).close();
        }
    }

    static void counters() throws Exception {
        inAllClients(client -> {
            DistributedAtomicLong counter = new DistributedAtomicLong(client, "/counter", new RetryForever(1));
            for (int i = 0; i < REPETITIONS; i++) check(counter.increment().succeeded(), "an increment failed");
        });
        DistributedAtomicLong counter = new DistributedAtomicLong(clients.get(0), "/counter", new RetryForever(1));
        print("counter: %d", counter.get().postValue());
        SharedCount count0 = new SharedCount(clients.get(0), "/shared", 7);
        SharedCount count1 = new SharedCount(clients.get(1), "/shared", 7);
        count0.start();
        count1.start();
        count0.setCount(8);
        while (count1.getCount() != 8) Thread.sleep(5);
        print("shared: %d", count1.getCount());
        count0.close();
        count1.close();
    }

    static void barriers() throws Exception {
        AtomicInteger arrived = new AtomicInteger();
        inAllClients(client -> {
            DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, "/barrier", CLIENTS);
            arrived.incrementAndGet();
            check(barrier.enter(TIMEOUT_S, TimeUnit.SECONDS), "a client did not enter the barrier in time");
            check(arrived.get() == CLIENTS, "a client entered the barrier before all had arrived");
            // `leave` may return while another client is still inside. So it is not checked that all have left.
            check(barrier.leave(TIMEOUT_S, TimeUnit.SECONDS), "a client did not leave the barrier in time");
        });
        print("barrier: %d", arrived.get());
    }

    /** Ephemeral znodes survive broken connections, and a PersistentNode recreates its znode after a delete. */
    static void brokenConnections() throws Exception {
        CuratorFramework client = clients.get(0);
        BlockingQueue<String> states = new LinkedBlockingQueue<>();
        client.getConnectionStateListenable().addListener((ignored, state) -> states.add(state.toString()));
        PersistentNode node = new PersistentNode(client, CreateMode.EPHEMERAL, false, "/present", "me".getBytes());
        node.start();
        check(node.waitForInitialCreate(TIMEOUT_S, TimeUnit.SECONDS), "`/present` was not created in time");
        GroupMember member = new GroupMember(clients.get(1), "/group", "member");
        member.start();
        while (member.getCurrentMembers().isEmpty()) Thread.sleep(5);
        long owner = clients.get(2).checkExists().forPath("/present").getEphemeralOwner();
        breakConnections();
        print("state: %s", next(states));
        print("state: %s", next(states));
        long newOwner = clients.get(2).checkExists().forPath("/present").getEphemeralOwner();
        check(owner == newOwner, "`/present` belongs to another session");
        clients.get(2).delete().forPath("/present");
        while (clients.get(2).checkExists().forPath("/present") == null) Thread.sleep(5);
        print("present: %s", new String(clients.get(2).getData().forPath("/present")));
        print("members: %s", member.getCurrentMembers().keySet());
        member.close();
        node.close();
    }

    interface Task {
        void run(CuratorFramework client) throws Exception;
    }

    /** Runs a task in all clients concurrently, and waits until all of them have finished. */
    static void inAllClients(Task task) throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(CLIENTS);
        List<Future<?>> results = new ArrayList<>();
        for (CuratorFramework client : clients) results.add(threads.submit(() -> { task.run(client); return null; }));
        for (Future<?> result : results) result.get(TIMEOUT_S, TimeUnit.SECONDS);
        threads.shutdown();
    }

    static void breakConnections() throws Exception {
        String[] parts = breaker.split(":");
        try (Socket socket = new Socket(parts[0], Integer.parseInt(parts[1]))) {
            // The proxy closes this connection after it has broken all connections to ADDRESS.
            check(socket.getInputStream().read() == -1, "unexpected data from BREAKER");
        }
    }
}
