"""Tests of the requirements in pyproject.toml and the install commands in docs and messages."""

import re
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).resolve().parents[2]
TEXT = (ROOT / "pyproject.toml").read_text()
PYPROJECT = tomllib.loads(TEXT)
EXTRAS = PYPROJECT["project"]["optional-dependencies"]
RUNTIME = [*PYPROJECT["project"]["dependencies"], *(line for lines in EXTRAS.values() for line in lines)]
FROM_PYPI = re.compile(
    r"""(?:pip3?|pipx|uv\ tool|uv)\ (?:install|add)\ (?:-\S+\ )*['"]?rpk  # the bare name
        (?:\[[^\]]*\]|(?![-\w./\[]))(?!\ ?@)                            # with no URL after it""",
    re.VERBOSE,
)


@pytest.mark.parametrize(
    ("arguments", "is_from_pypi"),
    [
        ("rpk", True),
        ("-U 'rpk[query]'", True),
        ("'rpk[{extra}]'", True),
        ("rpk>=0.2", True),
        ("'rpk[query] @ git+https://example.org/rpk'", False),
        ('"rpk @ git+https://example.org/rpk"', False),
        ("rpk-0.2.7-py3-none-any.whl", False),
        ("-e '.[query]'", False),
    ],
)
def test_the_pattern_finds_the_bare_name(arguments, is_from_pypi):
    assert bool(FROM_PYPI.search(f"pip install {arguments}")) == is_from_pypi


def test_no_page_or_message_installs_the_unrelated_rpk_of_pypi():
    folders = ("docs", "man", "rpk", "engine", "rpk_transform", "tools", "benchmarks")
    paths = [*ROOT.glob("*"), *(path for folder in folders for path in (ROOT / folder).rglob("*"))]
    texts = {
        path: path.read_text(errors="replace")
        for path in paths
        if path.is_file() and path.suffix not in (".pyc", ".so", ".c")
    }
    assert [path for path, text in texts.items() if "install" in text and FROM_PYPI.search(text)] == []


def test_no_extra_refers_to_rpk():
    """An installer may resolve such a reference on PyPI."""
    assert [line for line in RUNTIME if Requirement(line).name == "rpk"] == []


def test_repeated_requirements_agree():
    assert set(EXTRAS["all"]) == {*EXTRAS["tiered"], *EXTRAS["query"], *EXTRAS["iceberg"]}
    assert set(EXTRAS["all"]) <= set(PYPROJECT["dependency-groups"]["dev"])
    assert len(set(RUNTIME)) == len({Requirement(line).name for line in RUNTIME})


def test_dist_group_has_the_build_requirements_and_is_locked_through_dev():
    groups = PYPROJECT["dependency-groups"]
    assert set(PYPROJECT["build-system"]["requires"]) <= set(groups["dist"]) <= set(groups["dev"])


def test_lock_file_pins_every_requirement_within_its_range():
    """If this fails after a change to pyproject.toml, run `make lock PACKAGES=NAME`."""
    lines = [
        line for line in (ROOT / "requirements.lock").read_text().splitlines() if not line.startswith("#")
    ]
    pins = {}
    for pin in map(Requirement, lines):  # an option or an index URL does not parse
        (specifier,) = pin.specifier
        pins.setdefault(canonicalize_name(pin.name), []).append(specifier.version)
    declared = [*RUNTIME, *PYPROJECT["dependency-groups"]["dev"], *PYPROJECT["build-system"]["requires"]]
    for requirement in map(Requirement, declared):
        versions = pins.get(canonicalize_name(requirement.name))
        assert versions and all(version in requirement.specifier for version in versions), requirement


def test_each_dependency_has_a_lower_bound():
    assert [line for line in RUNTIME if ">=" not in line] == []


def test_each_upper_bound_has_a_comment():
    capped = {line for line in RUNTIME if any(each.operator != ">=" for each in Requirement(line).specifier)}
    assert [line for line in capped if not re.search(rf'"{re.escape(line)}",? +# \w', TEXT)] == []
