"""`Ensemble`: three servers on this host, for tests in which servers fail."""

import json
import os
import signal
import subprocess
from pathlib import Path


class Ensemble:
    def __init__(self, program: str, directory: Path):
        self._program = program
        options = ["--data-dir", directory, "--base-port", "0", "--print-addresses", "json"]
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
