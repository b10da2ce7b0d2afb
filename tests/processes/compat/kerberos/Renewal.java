// Stays connected while its tickets are renewed. For each line of its input, prints the session and the user, as soon
// as it has a connection. Argument: address of the server.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.zookeeper.KeeperException.ConnectionLossException;
import org.apache.zookeeper.ZooKeeper;

class Renewal {
    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        try (ZooKeeper client = new ZooKeeper(arguments[0], 30_000, event -> {})) {
            while (input.readLine() != null) {
                String user = user(client);
                System.out.println(client.getSessionId() + " " + user);
            }
        }
    }

    static String user(ZooKeeper client) throws Exception {
        while (true) {
            try {
                // Unlike `whoAmI`, it throws if the connection is lost.
                client.exists("/", false);
                var users = client.whoAmI().stream().filter(found -> found.getAuthScheme().equals("sasl"));
                return users.map(found -> found.getUser()).findFirst().orElse("no login");
            } catch (ConnectionLossException error) {
                Thread.sleep(100);
            }
        }
    }
}
