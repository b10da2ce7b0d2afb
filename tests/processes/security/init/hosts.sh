# shellcheck shell=bash
# Stands in for the hosts a.example, b.example and so on with the Debian package, in a test that has its own network and mounts.
# Each host has its own address, /etc, /var/lib, /var/log and home directory. `on HOST COMMAND` takes the place of ssh.

machines=$PWD/.machines
program=$(realpath "$(type -P quorate)")

# Without root, the test has only one user.
service_user=0
if setpriv --reuid 61234 --regid 61234 --clear-groups true 2> /dev/null; then service_user=61234; fi

# create_hosts HOST..
create_hosts() {
    local number=0 host root
    mkdir -p "$machines/bin" && write_programs
    mount -t tmpfs none /run
    ip link add switch type bridge && ip address add 10.0.0.254/24 dev switch && ip link set switch up
    for host in "$@"; do echo "10.0.0.$((++number)) $host"; done > "$machines/hosts"
    mount --bind "$machines/hosts" /etc/hosts
    while read -r address host; do
        root=$machines/$host
        mkdir -p "$root"/{etc,var/lib,var/log}/quorate "$root/etc/default" "$root/user"
        chown "$service_user" "$root"/var/{lib,log}/quorate
        # Debian gives the name of the host itself an address on loopback.
        sed "s/.* $host/127.0.1.1 $host/" /etc/hosts > "$root/etc/hosts"
        printf 'root:x:0:0::/:\nquorate:x:%s:%s::/:\n' "$service_user" "$service_user" > "$root/etc/passwd"
        printf 'root:x:0:\nquorate:x:%s:\n' "$service_user" > "$root/etc/group"
        touch "/run/$host" && unshare --net="/run/$host" true
        ip link add "to-${host%.*}" type veth peer name eth0 netns "/run/$host"
        ip link set "to-${host%.*}" master switch up
        on "$host" "ip address add $address/24 dev eth0 && ip link set eth0 up && ip link set lo up" || return
    done < "$machines/hosts"
}

write_programs() {
    touch "$machines/bin/quorate"
    cat > "$machines/bin/sudo" << 'END'
#!/bin/sh
[ "$1" = -u ] || exec "$@"
user=$2 && shift 2
[ "$(id -u "$user")" != 0 ] || exec "$@"
exec setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
END
    # As the units of the package do.
    cat > "$machines/bin/systemctl" << 'END'
#!/bin/sh
cd /
set -a
case "$*" in
    "enable --now quorate" | "start quorate")
        QUORATE_CONFIG=/etc/quorate/quorate.toml sudo -u quorate sh -ac '
            [ ! -e /etc/default/quorate ] || . /etc/default/quorate
            exec quorate serve' >> /var/log/journal 2>&1 &
        echo $! > /var/log/pid
        ;;
    "disable --now quorate" | "stop quorate") kill "$(cat /var/log/pid)" && flock /var/lib/quorate true ;;
    "enable --now quorate-backup.timer") ;;
    "start quorate-backup")
        install -d -o quorate /var/lib/quorate-backup
        . /etc/default/quorate-backup
        sudo -u quorate quorate backup --keep 14 /var/lib/quorate-backup
        ;;
    *) exit 2 ;;
esac
END
    chmod +x "$machines"/bin/*
}

on() {
    # shellcheck disable=SC2016
    env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin nsenter --net="/run/$1" unshare --mount sh -ec '
        mount --bind "$1/../bin" /usr/local/bin
        mount --bind "$2" /usr/local/bin/quorate
        for dir in etc var/lib var/log; do mount --bind "$1/$dir" "/$dir"; done
        cd "$1/user"
        exec sh -c "$3"' sh "$machines/$1" "$program" "$2"
}

# scp -r SOURCE HOST:NAME
scp() { cp -r "$2" "$machines/${3%%:*}/user/${3#*:}"; }
