# shellcheck shell=sh
# ZooKeeper's scripts read this file. If the entry point cannot write to /conf, it writes zoo.cfg beside the data.
if ! [ -f "$ZOOCFGDIR/zoo.cfg" ] && [ -f "${ZOO_DATA_DIR:-/data}/zoo.generated.cfg" ]; then
    ZOOCFG=${ZOOCFG:-${ZOO_DATA_DIR:-/data}/zoo.generated.cfg}
fi
