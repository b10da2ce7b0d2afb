"""`Ensemble`: three servers on this host, for tests in which servers fail."""

import json
import os
import random
import signal
import socket
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path

import server_log


def reserve_ports(count):
    """Returns the first of consecutive ports, and the UDP sockets that reserve them.

    `tests/processes/harness/ports.rs` does the same.
    """
    for first in random.choices(range(20_000, 25_000 - count), k=1000):
        with suppress(OSError), ExitStack() as reservations:
            for port in range(first, first + count):
                reservations.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))
                socket.create_server(("127.0.0.1", port)).close()
            return first, reservations.pop_all()
    raise OSError("no ports are free")


class Ensemble:
    def __init__(self, program: str, directory: Path):
        self._program = program
        self._directory = directory
        port, self._reservations = reserve_ports(30)
        ports = ["--base-port", str(port), "--zookeeper-port", str(port + 3)]
        options = ["--data-dir", directory, *ports, "--print-addresses", "json"]
        with (directory / "log").open("w") as log:
            command = [self._program, "dev-cluster", *options]
            self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        servers = json.loads(self._process.stdout.readline())
        self.addresses = [server["grpc"] for server in servers]
        self._pids = {server["server_id"]: server["pid"] for server in servers}

    def kill_leader(self):
        command = [self._program, "--server", ",".join(self.addresses), "--output", "json", "members"]
        self.kill(json.loads(subprocess.check_output(command))["leader_id"])

    def kill_all(self):
        for server_id in list(self._pids):
            self.kill(server_id)

    def kill(self, server_id):
        os.kill(self._pids.pop(server_id), signal.SIGKILL)

    def send_signal(self, server_id, number):
        os.kill(self._pids[server_id], number)

    def stop(self):
        self._process.terminate()
        self._process.wait()
        self._process.stdout.close()
        self._reservations.close()
        logs = [self._directory / "log", *self._directory.glob("server-*.log")]
        server_log.check(b"\n".join(log.read_bytes() for log in logs))
