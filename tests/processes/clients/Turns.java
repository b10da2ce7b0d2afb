// `java -cp JARS Turns.java ADDRESSES LOCK COUNT`: takes turns on a lock of Curator, and writes the lines of a contender.

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;

class Turns extends InterProcessMutex {
    Turns(CuratorFramework client, String path) {
        super(client, path);
    }

    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new RetryForever(50));
        client.start();
        Turns lock = new Turns(client, arguments[1]);
        for (int turn = 1; turn <= Integer.parseInt(arguments[2]); turn++) {
            lock.acquire();
            long token = client.checkExists().forPath(lock.getLockPath()).getCzxid();
            long value = Long.parseLong(new String(client.getData().forPath("/counter"))) + 1;
            Thread.sleep(50);
            client.transaction().forOperations(
                    client.transactionOp().check().forPath(lock.getLockPath()),
                    client.transactionOp().setData().forPath("/counter", Long.toString(value).getBytes()));
            System.out.printf("{\"turn\": %d, \"token\": %d, \"value\": %d}%n", turn, token, value);
            lock.release();
        }
        System.exit(0);
    }
}
