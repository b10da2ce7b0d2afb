#!/usr/bin/env bash
# Sets the variables of ZooKeeper's scripts. Other scripts in this directory include it, and so can yours:
#
#   ZOOBINDIR=/path/to/bin
#   . "$ZOOBINDIR/zkEnv.sh"
#
#   ZOOBINDIR      this directory; optional in bash, and for scripts in this directory
#   ZOOCFGDIR      directory of the configuration and of the optional zookeeper-env.sh and java.env [conf beside bin; if
#                  that has only the sample, /etc/zookeeper/conf or /etc/zookeeper]; `--config DIR` before the other
#                  arguments sets it, too
#   ZOOCFG         path of the configuration [zoo.cfg in ZOOCFGDIR]
#   ZOO_LOG_DIR    directory of the server's log [logs beside bin]
#   JAVA           replacement for `java` that starts Quorate instead of ZooKeeper's servers
#   quorate        path of the program [QUORATE_BIN, or quorate in this directory, on the PATH, or built by cargo]

# Some variables are only for the including scripts. The scripts prefer bash, but also run in other POSIX shells.
# shellcheck disable=SC2034,SC2128

# Only bash has the path of this file. In other shells, $0 is the including script.
for directory in "$(dirname -- "$(readlink -f -- "${BASH_SOURCE:-$0}")")" "${ZOOBINDIR:-}"; do
    if [ -x "$directory/find-quorate" ]; then break; fi
done
ZOOBINDIR=$directory
if ! [ -x "$ZOOBINDIR/find-quorate" ]; then echo "set ZOOBINDIR to the directory of zkEnv.sh" >&2; exit 1; fi
quorate=$("$ZOOBINDIR/find-quorate") || exit 1

if [ "${1:-}" = "--config" ] && [ $# -gt 1 ]; then
    ZOOCFGDIR=$2
    shift 2
fi
if [ -z "${ZOOCFGDIR:-}" ]; then
    ZOOCFGDIR=$(dirname "$ZOOBINDIR")/conf
    if [ -z "$(find "$ZOOCFGDIR/" ! -type d ! -name zoo_sample.cfg 2> /dev/null)" ]; then
        for directory in /etc/zookeeper /etc/zookeeper/conf; do
            if [ -e "$directory" ]; then ZOOCFGDIR=$directory; fi
        done
    fi
fi
for settings in zookeeper-env.sh java.env; do
    # shellcheck source=/dev/null
    if [ -f "$ZOOCFGDIR/$settings" ]; then . "$ZOOCFGDIR/$settings"; fi
done

ZOOCFG=${ZOOCFG:-zoo.cfg}
# A name without a slash is a file in ZOOCFGDIR.
case "$ZOOCFG" in
    */*) ;;
    *) ZOOCFG=$ZOOCFGDIR/$ZOOCFG ;;
esac
ZOO_LOG_DIR=${ZOO_LOG_DIR:-$(dirname "$ZOOBINDIR")/logs}
JAVA=$ZOOBINDIR/as-java/java

# value_of KEY: prints the last value of a key in the configuration, which may have a byte order mark or be in UTF-16.
value_of() {
    LC_ALL=C tr -d '\000\376\377' < "$ZOOCFG" | LC_ALL=C sed "1s/^$(printf '\357\273\277')//" |
        sed -n "s/^[[:space:]]*$1[[:space:]]*[=:][[:space:]]*//p" | sed 's/[[:space:]]*$//' | tail -n 1
}

# server_pid FILE: prints the process id in the file, if that process is this server, or the ZooKeeper in its place. After
# a restart of the host, the id may belong to another program, or to another server.
server_pid() (
    pid=$(cat "$1" 2> /dev/null)
    case "$pid" in "" | *[!0-9]*) exit 1 ;; esac
    arguments=$({ tr '\0' ' ' < "/proc/$pid/cmdline" || ps -ww -o args= -p "$pid"; } 2> /dev/null)
    own_file=$(tr '\0' '\n' 2> /dev/null < "/proc/$pid/environ" | sed -n 's/^ZOO_SERVER_PID_FILE=//p')
    case "$arguments" in
        *" org.apache.zookeeper.server."*) ;;
        *" serve --config "*)
            config=${arguments#*" serve --config "}
            config=${config%% -D*}
            # A released script does not name its file, and the environment of another user cannot be read.
            if [ -f "$own_file" ]; then
                [ "$own_file" -ef "$1" ] || exit 1
            else
                case "${arguments%%" serve "*}" in *quorate*) ;; *) exit 1 ;; esac
                case "$config" in /*) [ "${config% }" -ef "$ZOOCFG" ] || exit 1 ;; esac
            fi
            ;;
        *) exit 1 ;;
    esac
    echo "$pid"
)
