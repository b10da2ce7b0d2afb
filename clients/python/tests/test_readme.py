"""The README contains the examples that the other tests run."""

import re
from pathlib import Path

import pytest

from quorate_client.version import VERSION

PACKAGE = Path(__file__).parents[1]
EXAMPLES = [*sorted((PACKAGE / "examples").glob("*.py")), PACKAGE / "tests/test_service.py"]


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: path.stem)
def test_readme_contains_the_example(example):
    _, _, code = example.read_text().partition('"""\n\n')
    assert f"```python\n{code}```" in (PACKAGE / "README.md").read_text()


def test_version_is_that_of_the_server():
    workspace = PACKAGE.parents[1] / "Cargo.toml"
    if not workspace.exists():
        pytest.skip("needs the repository")
    assert re.search(r'^version = "(.+)"', workspace.read_text(), re.MULTILINE)[1] == VERSION
