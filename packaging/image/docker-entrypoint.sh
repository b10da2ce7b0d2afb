#!/usr/bin/env bash
# Entry point of the image, with the variables of ZooKeeper's official image: writes zoo.cfg and myid unless they exist,
# and runs the command. `quorate serve` takes its settings from QUORATE_* instead.
#
# Variables of older ZooKeeper images also work: SERVER_ID is the id, and ADDITIONAL_ZOOKEEPER_1, _2 .. are lines for
# zoo.cfg.
set -euo pipefail

# Servers do not run as root, unless the container has no capability to change its user. Volumes may belong to root, or
# to the user of another image.
as_zookeeper=(setpriv --reuid zookeeper --regid zookeeper --init-groups)
case "$* " in
    "zkServer.sh "* | "quorate " | "quorate serve "* | "quorate import-zookeeper "*)
        if [ "$(id -u)" = 0 ] && "${as_zookeeper[@]}" true 2> /dev/null; then
            if [ -w "$ZOO_CONF_DIR" ]; then chown zookeeper "$ZOO_CONF_DIR" || true; fi
            find "$ZOO_DATA_DIR" "$ZOO_DATA_LOG_DIR" "$ZOO_LOG_DIR" ! -user zookeeper -exec chown zookeeper {} + || true
            exec "${as_zookeeper[@]}" "$0" "$@"
        elif [ "$(id -u)" = 0 ]; then
            echo "The server runs as root, because the container may not change its user. Start it with --user 1000:1000."
        fi
        ;;
esac

# Mounted scripts, and those of derived images: *.sh are run, *.envsh can set variables.
if [ -d /docker-entrypoint.d ]; then
    # The list is on descriptor 3, because a script may read the standard input.
    while IFS= read -r -u 3 script; do
        if ! [ -x "$script" ]; then
            echo "$script is ignored: it is not executable"
        elif [[ "$script" == *.envsh ]]; then
            # shellcheck source=/dev/null
            . "$script"
        elif [[ "$script" == *.sh ]]; then
            "$script"
        else
            echo "$script is ignored: its name ends neither in .sh nor in .envsh"
        fi
    done 3< <(find /docker-entrypoint.d -follow -type f | sort --version-sort)
fi

print_zoo_cfg() {
    local setting variable lines line
    # Kubernetes sets ZOO_PORT=tcp://ADDRESS:PORT for a Service named zoo, and so does a link of Docker.
    case "${ZOO_PORT:-}" in *://*) local ZOO_PORT= ;; esac
    # The default of the official image. That of a zoo.cfg is 3000.
    local ZOO_TICK_TIME=${ZOO_TICK_TIME:-2000}
    echo "dataDir=$ZOO_DATA_DIR"
    echo "dataLogDir=$ZOO_DATA_LOG_DIR"
    # The lines of servers may contain the port of clients after a semicolon.
    case "${ZOO_SERVERS:-}" in *\;*) ;; *) echo "clientPort=${ZOO_PORT:-2181}" ;; esac
    for setting in tickTime=ZOO_TICK_TIME initLimit=ZOO_INIT_LIMIT syncLimit=ZOO_SYNC_LIMIT \
        maxClientCnxns=ZOO_MAX_CLIENT_CNXNS standaloneEnabled=ZOO_STANDALONE_ENABLED \
        autopurge.snapRetainCount=ZOO_AUTOPURGE_SNAPRETAINCOUNT autopurge.purgeInterval=ZOO_AUTOPURGE_PURGEINTERVAL \
        admin.enableServer=ZOO_ADMINSERVER_ENABLED 4lw.commands.whitelist=ZOO_4LW_COMMANDS_WHITELIST; do
        variable=${setting#*=}
        if [ -n "${!variable:-}" ]; then echo "${setting%%=*}=${!variable}"; fi
    done
    # With QUORATE_INSECURE=true, the server opens the port of the HTTP API without a setting for it.
    if [ "${QUORATE_INSECURE:-}" = true ]; then
        echo "quorate.grpc=0.0.0.0:7181"
    elif [ -n "${QUORATE_TLS_CLIENT_CA:-}" ]; then
        printf 'quorate.%s\n' http=0.0.0.0:8080 grpc=0.0.0.0:7181
    fi
    read -r -d '' -a lines <<< "${ZOO_SERVERS:-} ${ZOO_CFG_EXTRA:-}" || true
    for line in "${lines[@]}"; do echo "$line"; done
    env | sort --version-sort | sed -n 's/^ADDITIONAL_ZOOKEEPER_[0-9]\{1,\}=//p'
}

if [ "${1:-}" != quorate ]; then
    config=$ZOO_CONF_DIR/zoo.cfg
    if ! [ -f "$config" ] && ! [ -w "$ZOO_CONF_DIR" ]; then
        # The commands of `docker exec` find this file through zookeeper-env.sh.
        config=$ZOO_DATA_DIR/zoo.generated.cfg
        export ZOOCFG=${ZOOCFG:-$config}
        if [ -w "$ZOO_DATA_DIR" ]; then rm -f "$config"; fi
    fi
    if ! [ -w "$ZOO_DATA_DIR" ] && { [ "$config" != "$ZOO_CONF_DIR/zoo.cfg" ] || ! [ -f "$ZOO_DATA_DIR/myid" ]; }; then
        # Clients need neither file.
        if [ "${1:-}" != zkServer.sh ]; then exec "$@"; fi
        echo "user $(id -u) cannot write to $ZOO_DATA_DIR: mount a volume there that belongs to this user" >&2
        exit 1
    fi
    if ! [ -f "$config" ]; then
        print_zoo_cfg > "$config"
        if [ "${1:-}" = zkServer.sh ] && ! grep --quiet '^quorate\.grpc=' "$config"; then
            echo "The HTTP and gRPC APIs listen on the container's loopback only. QUORATE_INSECURE=true opens them to a" \
                "trusted network, QUORATE_TLS_* to clients with certificates."
        fi
    fi
    if ! [ -f "$ZOO_DATA_DIR/myid" ]; then echo "${ZOO_MY_ID:-${SERVER_ID:-1}}" > "$ZOO_DATA_DIR/myid"; fi
elif [ "${2:-serve}" = serve ]; then
    # By default, the data is below the working directory.
    cd "$ZOO_DATA_DIR"
fi
exec "$@"
