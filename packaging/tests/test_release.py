"""What the files of a release contain, and its programs for both architectures."""

import filecmp
import json
import re
import shutil
from pathlib import Path

import pytest

from conftest import PACKAGES, REPOSITORY, WORK, package
from containers import Daemons, run, wait_until

DEBIAN_NAMES = {"x86_64": "amd64", "aarch64": "arm64"}

each_architecture = pytest.mark.parametrize("arch", DEBIAN_NAMES)


def program(arch: str) -> Path:
    """The program in the archive."""
    if not (WORK / arch).exists():
        pytest.skip(f"the packages have no program for {arch}")
    return WORK / arch / "quorate"


def emulated(arch: str) -> Path:
    return program(arch).with_name("emulated")


def test_each_file_has_a_checksum() -> None:
    lines = run("env", "--chdir", PACKAGES, "sha256sum", "--check", "SHA256SUMS").splitlines()
    assert set(lines) == {f"{path.name}: OK" for path in PACKAGES.glob("quorate*")}


def test_chart_package_renders_as_its_source() -> None:
    source = REPOSITORY / "packaging/helm/quorate"
    template = ["helm", "template", "--set=insecure=true"]
    assert run(*template, package("quorate-[0-9]*.tgz")) == run(*template, source)


@each_architecture
def test_all_packages_have_the_same_program_and_notices(arch: str, tmp_path: Path) -> None:
    expected = program(arch)
    shutil.unpack_archive(package(f"*-{arch}-linux.tar.gz"), tmp_path / "archive")
    shutil.unpack_archive(package(f"*_{arch}.whl"), tmp_path / "wheel", "zip")
    shutil.unpack_archive(package("quorate-server-*.tgz"), tmp_path / "npm")
    run("dpkg", "--extract", package(f"quorate_*_{DEBIAN_NAMES[arch]}.deb"), tmp_path / "debian")
    image = tmp_path / "image"
    choice = f"--override-arch={DEBIAN_NAMES[arch]}"
    run("skopeo", choice, "copy", f"oci-archive:{package('*-image.tar')}", f"dir:{image}")
    layer = json.loads((image / "manifest.json").read_text())["layers"][-1]["digest"].removeprefix("sha256:")
    run("tar", "-xf", image / layer, "-C", image)

    for programs, documents in [
        ("archive/*/bin", "archive/*/share/doc/quorate"),
        ("debian/usr/bin", "debian/usr/share/doc/quorate"),
        ("image/opt/quorate/bin", "image/usr/share/doc/quorate"),
        (f"npm/package/{arch}", f"npm/package/{arch}"),
        ("wheel/*.data/scripts", "wheel/*.dist-info/licenses"),
    ]:
        [found] = tmp_path.glob(f"{programs}/quorate")
        assert filecmp.cmp(found, expected, shallow=False)
        [notices] = tmp_path.glob(f"{documents}/THIRD-PARTY-NOTICES*")
        # The author of mimalloc, which a crate bundles.
        assert "Daan Leijen" in run("zcat", "--force", notices)


@each_architecture
def test_debug_symbols_belong_to_the_program(arch: str) -> None:
    [build_id] = re.findall(r"Build ID: (\w+)", run("readelf", "--notes", program(arch)))
    assert run("dpkg", "--field", package(f"*-dbgsym_*_{DEBIAN_NAMES[arch]}.deb"), "Build-Ids").strip() == build_id


@each_architecture
def test_sbom_has_the_crates_whose_files_the_program_names(arch: str) -> None:
    named = set(re.findall(r"/registry/src/[^/]+/([^/]+)/", run("strings", program(arch))))
    # A standard library that was built from source has its own dependencies at such paths, too.
    locked = re.findall(r'name = "(.+)"\nversion = "(.+)"', (REPOSITORY / "Cargo.lock").read_text())
    named &= {f"{name}-{version}" for name, version in locked}
    components = json.loads(package(f"*-{arch}-linux.cdx.json").read_text())["components"]
    assert named <= {f"{crate['name']}-{crate['version']}" for crate in components}
    assert any(name.startswith("opentelemetry-otlp-") for name in named), "the program lacks the feature otel"


@each_architecture
def test_program_starts_with_glibc_2_28(arch: str) -> None:
    run(emulated(arch), "--version")


def test_arm64_and_x86_64_form_an_ensemble(network: None, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    programs = {1: emulated("aarch64"), 2: emulated("x86_64"), 3: emulated("x86_64")}
    members = [f"--member={server}=127.0.1.{server}:7182" for server in programs]
    servers = Daemons(tmp_path)
    request.addfinalizer(servers.stop)

    def quorate(server: int, *arguments: str) -> str:
        return run(programs[server], f"--server=127.0.1.{server}:7181", *arguments)

    def status(server: int) -> dict:
        return json.loads(quorate(server, "status", "--output=json"))

    for server, path in programs.items():
        # The log is named after the program.
        link = tmp_path / f"server-{server}"
        link.symlink_to(path)
        apis = [f"--grpc=127.0.1.{server}:7181", "--http=127.0.0.1:0", "--zookeeper=127.0.0.1:0"]
        servers.start(link, "serve", f"--server-id={server}", f"--data-dir={server}", *members, *apis)

    for leader in programs:
        wait_until(lambda: all(status(server)["serving"] for server in programs))
        quorate(leader, "transfer-leadership", str(leader))
        wait_until(lambda leader=leader: status(leader)["leader_id"] == leader)
        for server in programs:
            quorate(server, "create", f"/{leader}-{server}", "value")
    wait_until(lambda: len({status(server)["digest"] for server in programs}) == 1)
    assert quorate(1, "get", "/3-3") == quorate(3, "get", "/1-1") == "value"
