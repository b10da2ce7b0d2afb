"""Docker in the namespaces of `isolate`, its images and its containers."""

import json
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

NETWORK = "tests"
BASE = "debian:12-slim"


def run(*command: str | Path, stdin: str = "", seconds: float = 600) -> str:
    """Returns the output of a command that has to succeed."""
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=seconds, check=False)
    assert result.returncode == 0, f"{command} failed: {result.stdout}{result.stderr}"
    return result.stdout


def wait_until(condition: Callable[[], object], seconds: float = 180) -> None:
    """Waits until a function returns a true value. It may fail meanwhile."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            assert condition()
            return
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
        time.sleep(0.5)


class Daemons:
    """Processes whose files and logs are in one directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self, *command: str | Path) -> None:
        with (self.directory / f"{command[0]}.log").open("w") as log:
            self.processes.append(subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log))

    def stop(self) -> None:
        for process in reversed(self.processes):
            process.kill()
            process.wait()


def start_docker(directory: Path, images: Path, base: Path) -> Daemons:
    """Starts Docker, with the archive `base` as the image of Debian. `images` keeps the layers for the next run."""
    daemons = Daemons(directory)
    (directory / "daemon.json").write_text("{}")
    options = ["--config-file=daemon.json", "--exec-opt=native.cgroupdriver=cgroupfs", "--iptables=false"]
    daemons.start("dockerd", f"--data-root={images}", *options)
    wait_until(lambda: run("docker", "system", "prune", "--force", "--volumes"), seconds=60)
    run("docker", "network", "create", NETWORK)
    if not run("docker", "images", "--quiet", BASE):
        run("docker", "import", base, BASE)
    # Builds need the packages of Debian. The first container with the host's network makes the file that names it.
    run("docker", "run", "--rm", "--network=host", BASE, "true")
    run("mount", "--bind", "/run/outer-network", "/run/docker/netns/default")
    return daemons


def build(tag: str, dockerfile: str, context: Path) -> None:
    run("docker", "build", "--network=host", f"--tag={tag}", "--file=-", context, stdin=dockerfile)


class Container:
    def __init__(self, name: str) -> None:
        self.name = name

    @property
    def address(self) -> str:
        return self._inspect()["NetworkSettings"]["Networks"][NETWORK]["IPAddress"]

    @property
    def output(self) -> str:
        return subprocess.check_output(["docker", "logs", self.name], stderr=subprocess.STDOUT, text=True)

    def run(self, *command: str) -> str:
        return run("docker", "exec", self.name, *command, seconds=60)

    def wait_for(self, text: str) -> None:
        """Waits until the container has printed a text."""
        wait_until(lambda: text in self.output or not self._inspect()["State"]["Running"], seconds=30)
        assert text in self.output

    def wait(self) -> int:
        """Returns the exit status."""
        return int(run("docker", "wait", self.name, seconds=30))

    def stop(self) -> int:
        """Returns the exit status, which is not 0 if the container ignores SIGTERM for 10 s."""
        run("docker", "stop", self.name)
        return self.wait()

    def remove(self) -> None:
        run("docker", "rm", "--force", "--volumes", self.name)

    def _inspect(self) -> dict:
        return json.loads(run("docker", "container", "inspect", self.name))[0]


class Image:
    """An image, and the containers of one test."""

    def __init__(self, tag: str) -> None:
        self.tag = tag
        self.containers: dict[str, Container] = {}

    def start(
        self,
        name: str,
        environment: Mapping[str, object] | None = None,
        command: Sequence[str] = (),
        *,
        volumes: Mapping[Path, str] | None = None,
        options: Sequence[str] = (),
    ) -> Container:
        """Starts a container, in place of an earlier one with this name. New volumes belong to root."""
        if name in self.containers:
            self.containers.pop(name).remove()
        settings = [f"--name={name}", f"--hostname={name}", f"--network={NETWORK}", *options]
        settings += [f"--env={key}={value}" for key, value in (environment or {}).items()]
        settings += [f"--volume={source}:{target}" for source, target in (volumes or {}).items()]
        run("docker", "run", "--detach", *settings, self.tag, *command)
        self.containers[name] = Container(name)
        return self.containers[name]

    def remove_containers(self) -> None:
        for name, container in self.containers.items():
            print(f"== {name}\n{container.output}")
            container.remove()
