// `java -cp JARS TryLock.java ADDRESS`: for each line `KIND PATH` of the input, asks for a lock of Curator without
// waiting, and prints whether it holds the lock. Keeps all locks until the input ends.

import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.retry.RetryForever;

class TryLock {
    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new RetryForever(50));
        client.start();
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            System.out.println(ask(client, input.next(), input.next()));
        }
        System.exit(0);
    }

    static boolean ask(CuratorFramework client, String kind, String path) throws Exception {
        if (kind.equals("LeaderLatch")) {
            LeaderLatch latch = new LeaderLatch(client, path, UUID.randomUUID().toString());
            latch.start();
            while (latch.getOurPath() == null) Thread.sleep(1);
            return latch.getLeader().getId().equals(latch.getId());
        }
        InterProcessMutex lock = switch (kind) {
            case "readLock()" -> new InterProcessReadWriteLock(client, path).readLock();
            case "writeLock()" -> new InterProcessReadWriteLock(client, path).writeLock();
            default -> new InterProcessMutex(client, path);
        };
        return lock.acquire(0, TimeUnit.MILLISECONDS);
    }
}
