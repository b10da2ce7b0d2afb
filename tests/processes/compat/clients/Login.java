// Logs in with SASL as each of several clients, and reads a znode of the first one. Arguments: address of the server,
// and sections of the JAAS file; `None` connects without a login.

import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;

class Login {
    static final int TIMEOUT_MS = 20_000;

    interface Operation {
        Object run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        for (String section : List.of(arguments).subList(1, arguments.length)) {
            ZKClientConfig config = new ZKClientConfig();
            config.setProperty(ZKClientConfig.LOGIN_CONTEXT_NAME_KEY, section);
            boolean hasLogin = !section.equals("None");
            config.setProperty(ZKClientConfig.ENABLE_CLIENT_SASL_KEY, Boolean.toString(hasLogin));
            LinkedBlockingQueue<KeeperState> states = new LinkedBlockingQueue<>();
            ZooKeeper client =
                new ZooKeeper(arguments[0], TIMEOUT_MS, event -> states.add(event.getState()), config);
            System.out.println(section + ": " + states.poll(TIMEOUT_MS, TimeUnit.MILLISECONDS));
            if (hasLogin) {
                KeeperState state = states.poll(TIMEOUT_MS, TimeUnit.MILLISECONDS);
                System.out.println("  login: " + state);
                if (state == KeeperState.SaslAuthenticated) {
                    var users = client.whoAmI().stream().filter(found -> found.getAuthScheme().equals("sasl"));
                    System.out.println("  user: " + users.map(found -> found.getUser()).toList());
                }
            }
            if (section.equals(arguments[1])) {
                print("create", () -> client.create("/own", new byte[1], Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT));
                print("acl", () -> client.getACL("/own", null));
            }
            print("read", () -> client.getData("/own", false, null).length);
            client.close(TIMEOUT_MS);
        }
    }

    static void print(String name, Operation operation) throws Exception {
        try {
            System.out.println("  " + name + ": " + operation.run());
        } catch (KeeperException error) {
            System.out.println("  " + name + ": " + error.code());
        }
    }
}
