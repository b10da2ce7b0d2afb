"""From a downloaded package to a lock, without the checkout, Rust or a network."""

import os
import platform
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from conftest import PACKAGES, PROGRAM, package
from containers import BASE, Image, run

# `wait` returns 0 only if the signal has reached the server itself.
TAKE_LOCK = """
quorate serve > log 2>&1 &
trap 'cat log >&2; kill $! || true' EXIT
until grep --quiet ' serves' log; do kill -0 $!; sleep 0.05; done
quorate lock /deploy --exec -- printenv QUORATE_FENCING_TOKEN
kill $!
wait $!
"""


@contextmanager
def within_10_seconds() -> Iterator[None]:
    start = time.monotonic()
    yield
    assert time.monotonic() - start < 10


def take_lock(programs: Path) -> None:
    run("env", "-", f"PATH={programs}:{os.defpath}", "sh", "-ec", TAKE_LOCK, seconds=60)


@pytest.fixture
def project(network: None, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Path:
    directory = tmp_path_factory.mktemp("a project")
    monkeypatch.chdir(directory)
    return directory


def test_archive(docker: None) -> None:
    volume = f"--volume={package(f'*-{platform.machine()}-linux.tar.gz')}:/archive"
    install = "tar -xzf /archive -C /usr/local --strip-components=1"
    with within_10_seconds():
        run("docker", "run", "--rm", volume, BASE, "sh", "-ec", install + TAKE_LOCK, seconds=60)


def test_debian_package(debian: Image) -> None:
    host = debian.start("host", command=["sleep", "60"])
    # Its dependencies stay, which a usual host has: systemd and the certificate authorities.
    host.run("dpkg", "--purge", "quorate")
    with within_10_seconds():
        host.run("sh", "-ec", "dpkg --install /quorate.deb" + TAKE_LOCK)


def test_wheel(project: Path) -> None:
    run(sys.executable, "-m", "venv", project)
    with within_10_seconds():
        run("bin/pip", "install", "--no-index", f"--find-links={PACKAGES}", "quorate-server")
        take_lock(project / "bin")


def test_npm_package(project: Path) -> None:
    (project / "package.json").write_text("{}")
    with within_10_seconds():
        run("npm", "install", "--offline", "--ignore-scripts", "--cache=cache", package("quorate-server-*.tgz"))
        take_lock(project / "node_modules/.bin")
    path = run("node", "--input-type=module", stdin='import { path } from "@quorate/server"; console.log(path)')
    assert run(path.strip(), "--version") == run(PROGRAM, "--version")
