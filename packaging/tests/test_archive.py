"""The archive, unpacked as the documentation says."""

import platform
import shutil
import subprocess
from pathlib import Path

from conftest import REPOSITORY, package


def test_archive_installs_into_a_prefix(tmp_path: Path) -> None:
    archive = package(f"*-{platform.machine()}-linux.tar.gz")
    subprocess.run(["tar", "-xzf", archive, "-C", tmp_path, "--strip-components=1"], check=True)

    version = subprocess.check_output([tmp_path / "bin/quorate", "--version"], text=True).split()[1]
    assert archive.name.startswith(f"quorate-{version}-")
    manuals = {path.name for path in (tmp_path / "share/man/man1").iterdir()}
    assert {"quorate.1", "quorate-serve.1"} <= manuals
    assert (tmp_path / "share/doc/quorate/LICENSE").read_bytes() == (REPOSITORY / "LICENSE").read_bytes()
    for completion in (
        "bash-completion/completions/quorate",
        "zsh/site-functions/_quorate",
        "fish/vendor_completions.d/quorate.fish",
    ):
        assert "dev-cluster" in (tmp_path / "share" / completion).read_text()
    script = subprocess.check_output([tmp_path / "bin/zkServer.sh", "version"], text=True)
    assert version in script

    # As in ZooKeeper's archive, the configuration is a copy of the sample.
    configuration = tmp_path / "conf/zoo.cfg"
    shutil.copy(tmp_path / "conf/zoo_sample.cfg", configuration)
    command = subprocess.check_output([tmp_path / "bin/zkServer.sh", "print-cmd"], text=True)
    assert command.endswith(f"serve --config {configuration}\n")
