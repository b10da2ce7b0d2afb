// `java -cp JARS Contender.java ADDRESSES`: prints a line once it has a session, waits for the end of its input, takes
// Curator's lock `/lock`, and exits.

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;

class Contender {
    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new RetryForever(50));
        client.start();
        client.blockUntilConnected();
        System.out.println("connected");
        System.in.read();
        new InterProcessMutex(client, "/lock").acquire();
        client.close();
    }
}
