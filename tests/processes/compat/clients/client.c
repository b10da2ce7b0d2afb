/* Uses ZooKeeper's own C client, which clients in many other languages wrap: znodes, watches, multi, ACLs, and a broken
 * connection. The arguments are ADDRESS BREAKER: a connection to BREAKER breaks all connections to ADDRESS. */
#define _POSIX_C_SOURCE 200809L
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

#define TIMEOUT_S 120
#define EVENTS_MAX 64

struct event {
    int type;
    int state;
    char path[64];
};

/* A queue of `received` events, of which the first `taken` were returned by `next`. */
struct events {
    pthread_mutex_t lock;
    pthread_cond_t arrived;
    struct event list[EVENTS_MAX];
    int received, taken;
};

static struct events session_events = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, {{0}}, 0, 0};
static struct events watch_events = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, {{0}}, 0, 0};

static void check(int holds, const char *failure) {
    if (!holds) {
        fprintf(stderr, "%s\n", failure);
        exit(1);
    }
}

static void watcher(zhandle_t *client, int type, int state, const char *path, void *context) {
    (void)client;
    (void)context;
    struct events *events = type == ZOO_SESSION_EVENT ? &session_events : &watch_events;
    pthread_mutex_lock(&events->lock);
    check(events->received < EVENTS_MAX, "too many events");
    struct event *event = &events->list[events->received++];
    event->type = type;
    event->state = state;
    snprintf(event->path, sizeof event->path, "%s", path);
    pthread_cond_signal(&events->arrived);
    pthread_mutex_unlock(&events->lock);
}

static struct event next(struct events *events) {
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += TIMEOUT_S;
    pthread_mutex_lock(&events->lock);
    while (events->taken == events->received)
        check(pthread_cond_timedwait(&events->arrived, &events->lock, &until) == 0, "no event arrived in time");
    struct event event = events->list[events->taken++];
    pthread_mutex_unlock(&events->lock);
    return event;
}

static void print_watch_event(void) {
    struct event event = next(&watch_events);
    printf("event %d %s\n", event.type, event.path);
}

static void await_state(int state) {
    while (next(&session_events).state != state) {}
}

static void print_stat(const char *what, int error, const struct Stat *stat) {
    printf("%s: %s", what, zerror(error));
    if (error == ZOK)
        printf(" version %d cversion %d aversion %d length %d children %d ephemeral %d", stat->version, stat->cversion,
               stat->aversion, stat->dataLength, stat->numChildren, stat->ephemeralOwner != 0);
    putchar('\n');
}

static void znodes(zhandle_t *client) {
    struct Stat stat;
    char path[64], data[64];
    int length = sizeof data;
    printf("create: %s", zerror(zoo_create(client, "/c", "one", 3, &ZOO_OPEN_ACL_UNSAFE, 0, path, sizeof path)));
    printf(" %s\n", path);
    int error = zoo_create2(client, "/c/s-", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, ZOO_SEQUENCE | ZOO_EPHEMERAL, path,
                            sizeof path, &stat);
    print_stat(path, error, &stat);
    error = zoo_create2_ttl(client, "/c/ttl", "x", 1, &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT_WITH_TTL, 3600000, path,
                            sizeof path, &stat);
    print_stat(path, error, &stat);
    error = zoo_create2(client, "/c/container", "x", 1, &ZOO_OPEN_ACL_UNSAFE, ZOO_CONTAINER, path, sizeof path, &stat);
    print_stat(path, error, &stat);
    print_stat("wget", zoo_wget(client, "/c", watcher, NULL, data, &length, &stat), &stat);
    printf("data %.*s\n", length, data);
    length = sizeof data;
    error = zoo_get(client, "/c/s-0000000000", 0, data, &length, &stat);
    printf("null data has length %d: %s\n", length, zerror(error));
    struct String_vector children;
    print_stat("children", zoo_wget_children2(client, "/c", watcher, NULL, &children, &stat), &stat);
    printf("%d children\n", children.count);
    deallocate_String_vector(&children);
    print_stat("exists", zoo_wexists(client, "/c/later", watcher, NULL, &stat), &stat);
    print_stat("set", zoo_set2(client, "/c", "three", 5, 0, &stat), &stat);
    print_watch_event();
    printf("set: %s\n", zerror(zoo_set(client, "/c", "x", 1, 0)));
    printf("create: %s\n", zerror(zoo_create(client, "/c/later", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0)));
    print_watch_event();
    print_watch_event();
    printf("delete: %s\n", zerror(zoo_delete(client, "/c", -1)));
    zoo_wget(client, "/c", watcher, NULL, data, &length, &stat);
    printf("remove watches: %s\n", zerror(zoo_remove_watches(client, "/c", ZWATCHTYPE_DATA, watcher, NULL, 0)));
    printf("again: %s\n", zerror(zoo_remove_watches(client, "/c", ZWATCHTYPE_DATA, watcher, NULL, 0)));
}

static void multis(zhandle_t *client) {
    char path[64];
    struct Stat stat;
    zoo_op_t good[4], bad[3];
    zoo_op_result_t results[4];
    zoo_check_op_init(&good[0], "/c", 1);
    zoo_create_op_init(&good[1], "/c/m", "x", 1, &ZOO_OPEN_ACL_UNSAFE, 0, path, sizeof path);
    zoo_set_op_init(&good[2], "/c/m", "yy", 2, 0, &stat);
    zoo_delete_op_init(&good[3], "/c/m", 1);
    printf("multi: %s", zerror(zoo_multi(client, 4, good, results)));
    for (int i = 0; i < 4; i++) printf(", %s", zerror(results[i].err));
    printf("; %s has length %d\n", path, stat.dataLength);
    zoo_create_op_init(&bad[0], "/c/m", "x", 1, &ZOO_OPEN_ACL_UNSAFE, 0, path, sizeof path);
    zoo_delete_op_init(&bad[1], "/nothing", -1);
    zoo_delete_op_init(&bad[2], "/c/m", -1);
    printf("multi: %s", zerror(zoo_multi(client, 3, bad, results)));
    for (int i = 0; i < 3; i++) printf(", %s", zerror(results[i].err));
    printf("; exists: %s\n", zerror(zoo_exists(client, "/c/m", 0, &stat)));
}

/* Locked from the call of `zoo_add_auth` until the server has replied. */
static pthread_mutex_t authenticating = PTHREAD_MUTEX_INITIALIZER;

static void authenticated(int error, const void *context) {
    (void)context;
    printf("auth: %s\n", zerror(error));
    pthread_mutex_unlock(&authenticating);
}

static void acls(zhandle_t *client, zhandle_t *other) {
    char data[64];
    int length = sizeof data;
    struct Stat stat;
    struct ACL_vector acl;
    pthread_mutex_lock(&authenticating);
    zoo_add_auth(client, "digest", "user:password", 13, authenticated, NULL);
    pthread_mutex_lock(&authenticating);
    printf("create: %s\n", zerror(zoo_create(client, "/c/mine", "secret", 6, &ZOO_CREATOR_ALL_ACL, 0, NULL, 0)));
    printf("another client: %s\n", zerror(zoo_get(other, "/c/mine", 0, data, &length, &stat)));
    print_stat("acl", zoo_get_acl(client, "/c/mine", &acl, &stat), &stat);
    for (int i = 0; i < acl.count; i++)
        printf("%s:%s:%d\n", acl.data[i].id.scheme, acl.data[i].id.id, acl.data[i].perms);
    deallocate_ACL_vector(&acl);
    printf("set acl: %s\n", zerror(zoo_set_acl(client, "/c/mine", 0, &ZOO_READ_ACL_UNSAFE)));
    length = sizeof data;
    printf("another client: %s\n", zerror(zoo_get(other, "/c/mine", 0, data, &length, &stat)));
}

static void break_connections(char *breaker) {
    char *port = strrchr(breaker, ':');
    *port = 0;
    struct addrinfo *address;
    check(getaddrinfo(breaker, port + 1, NULL, &address) == 0, "BREAKER is not an address");
    int file = socket(address->ai_family, SOCK_STREAM, 0);
    check(connect(file, address->ai_addr, address->ai_addrlen) == 0, "BREAKER refuses the connection");
    /* The proxy closes this connection after it has broken all connections to ADDRESS. */
    char byte;
    check(read(file, &byte, 1) == 0, "BREAKER did not close the connection");
    close(file);
    freeaddrinfo(address);
}

static void broken_connection(zhandle_t *client, char *breaker) {
    char data[64];
    int length = sizeof data;
    struct Stat stat;
    int64_t session = zoo_client_id(client)->client_id;
    zoo_create(client, "/c/here", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0);
    zoo_wget(client, "/c", watcher, NULL, data, &length, &stat);
    break_connections(breaker);
    await_state(ZOO_CONNECTING_STATE);
    await_state(ZOO_CONNECTED_STATE);
    printf("the same session: %d\n", session == zoo_client_id(client)->client_id);
    print_stat("here", zoo_exists(client, "/c/here", 0, &stat), &stat);
    printf("owned by the session: %d\n", stat.ephemeralOwner == session);
    printf("set: %s\n", zerror(zoo_set(client, "/c", "x", 1, -1)));
    print_watch_event();
}

int main(int count, char **arguments) {
    check(count == 3, "the arguments must be ADDRESS BREAKER");
    zoo_set_debug_level(0);
    zhandle_t *client = zookeeper_init(arguments[1], watcher, 30000, NULL, NULL, 0);
    await_state(ZOO_CONNECTED_STATE);
    zhandle_t *other = zookeeper_init(arguments[1], watcher, 30000, NULL, NULL, 0);
    await_state(ZOO_CONNECTED_STATE);
    znodes(client);
    multis(client);
    acls(client, other);
    zookeeper_close(other);
    broken_connection(client, arguments[2]);
    printf("close: %s\n", zerror(zookeeper_close(client)));
    return 0;
}
