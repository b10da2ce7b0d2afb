"""Fixtures for the tests of packages. `packaging/check` prepares the directory QUORATE_PACKAGES_WORK."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from containers import Image, build, run, start_docker

WORK = Path(os.environ["QUORATE_PACKAGES_WORK"])
PACKAGES = Path(os.environ["QUORATE_PACKAGES"])
REPOSITORY = Path(__file__).parents[2]
PROGRAM = WORK / "program/quorate"


def package(pattern: str) -> Path:
    [path] = PACKAGES.glob(pattern)
    return path


def build_image(tag: str, sources: Path, program: Path) -> None:
    """Builds the image of a checkout. A compiled program takes the place of the stage that would compile one."""
    context = WORK / "context"
    shutil.rmtree(context, ignore_errors=True)
    for directory in "bin", "packaging/image":
        shutil.copytree(sources / directory, context / directory)
    shutil.copy(program, context / "quorate")
    last_stage = (sources / "packaging/image/Dockerfile").read_text().rsplit("\nFROM ", 1)[1]
    build(tag, f"FROM scratch AS build\nCOPY quorate /\nFROM {last_stage}", context)


@pytest.fixture(scope="session")
def network() -> None:
    """The network of the tests, in which all ports are free."""
    if not Path("/run/outer-network").exists():
        pytest.exit("run these tests with packaging/check: outside of its namespaces, they would change this machine")
    run("ip", "link", "set", "lo", "up")


@pytest.fixture(scope="session")
def docker(network: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Docker, with a base image of Debian that needs no registry."""
    # The caller's own Docker is left alone.
    for name in [name for name in os.environ if name.startswith("DOCKER_")]:
        del os.environ[name]
    directory = tmp_path_factory.mktemp("docker")
    os.environ.update(DOCKER_CONFIG=str(directory), DOCKER_BUILDKIT="0")
    daemons = start_docker(directory, WORK / "docker", WORK / "base.tar")
    yield
    daemons.stop()


@pytest.fixture(scope="session")
def image_tag(docker: None) -> str:
    tag = f"quorate:{run(PROGRAM, '--version').split()[1]}"
    run("skopeo", "copy", f"oci-archive:{package('*-image.tar')}", f"docker-daemon:{tag}")
    return tag


@pytest.fixture(scope="session")
def debian_tag(docker: None) -> str:
    build("host", Path(__file__).with_name("debian.Dockerfile").read_text(), WORK / "program")
    return "host"


@pytest.fixture
def image(image_tag: str) -> Iterator[Image]:
    """The container image."""
    image = Image(image_tag)
    yield image
    image.remove_containers()


@pytest.fixture
def debian(debian_tag: str) -> Iterator[Image]:
    """A host on which the Debian package is installed."""
    debian = Image(debian_tag)
    yield debian
    debian.remove_containers()
