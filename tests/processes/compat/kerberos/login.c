// Logs in with the tickets in the cache, and creates a znode for its user. Arguments: address, host of the server's
// principal, path.

#define _POSIX_C_SOURCE 200809L

#include <stdio.h>
#include <time.h>
#include <zookeeper/zookeeper.h>

enum { TIMEOUT_MS = 20000 };

int main(int count, char **arguments) {
    if (count != 4 || sasl_client_init(NULL) != SASL_OK) return 2;
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    // The server must ignore the user as whom the client asks to act.
    zoo_sasl_params_t sasl = {
        .service = "zookeeper",
        .host = arguments[2],
        .mechlist = "GSSAPI",
        .callbacks = zoo_sasl_make_basic_callbacks("super", NULL, NULL),
    };
    zhandle_t *client = zookeeper_init_sasl(arguments[1], NULL, TIMEOUT_MS, NULL, NULL, 0, NULL, &sasl);
    if (client == NULL) return 2;
    // The library has no event for a failed login.
    while (zoo_state(client) != ZOO_CONNECTED_STATE && zoo_state(client) != ZOO_AUTH_FAILED_STATE) {
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    if (zoo_state(client) == ZOO_AUTH_FAILED_STATE) return puts(zerror(ZAUTHFAILED)) < 0;

    struct ACL_vector acl;
    int result = zoo_create(client, arguments[3], "", 0, &ZOO_CREATOR_ALL_ACL, 0, NULL, 0);
    if (result == ZOK) result = zoo_get_acl(client, arguments[3], &acl, NULL);
    if (result == ZOK) {
        for (int index = 0; index < acl.count; index++) {
            printf("%s:%s\n", acl.data[index].id.scheme, acl.data[index].id.id);
        }
    } else {
        printf("%s\n", zerror(result));
    }
    zookeeper_close(client);
    return 0;
}
