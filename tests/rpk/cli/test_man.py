"""The man pages are complete, up to date and free of groff warnings."""

import re
import shutil
import subprocess
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

import pytest

from engine.config.node_config import node_config
from rpk.config.run import Options, Run, enter, leave

ROOT = Path(__file__).resolve().parents[3]
MAN = ROOT / "man"


@pytest.fixture(scope="module")
def man_tool():
    """The tools/man.py module."""
    spec = spec_from_file_location("man", ROOT / "tools" / "man.py")
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.fixture(scope="module")
def pages(man_tool):
    enter(Run(Options()))
    try:
        return man_tool.pages()
    finally:
        leave()


def test_every_page_is_up_to_date(man_tool, pages):
    committed = {path.name: path.read_text() for path in MAN.iterdir() if path.name not in man_tool.BY_HAND}
    stale = sorted(name for name in pages.keys() | committed.keys() if pages.get(name) != committed.get(name))
    assert not stale, "make man, then commit man/"


def test_cross_references_name_existing_pages(man_tool, pages):
    names = {*pages, *man_tool.BY_HAND}
    for name, text in pages.items():
        for other, section in re.findall(r"\\fB([^\\]+(?:\\-[^\\]+)*)\\fR\((\d)\)", text):
            assert f"{other.replace(chr(92) + '-', '-')}.{section}" in names, name


def test_redpanda_yaml_has_every_key_of_the_broker(tmp_path):
    text = (MAN / "redpanda.yaml.5").read_text()
    config = node_config({"redpanda": {"data_directory": str(tmp_path)}}, file="redpanda.yaml")
    documented = {key for line in re.findall(r"(?m)^\.B (.+)$", text) for key in line.split(", ")}
    assert set(config.as_flat()) <= documented


@pytest.mark.integration
@pytest.mark.skipif(shutil.which("groff") is None, reason="groff is not installed")
def test_pages_have_no_warnings():
    files = [str(path) for path in sorted(MAN.iterdir())]
    run = subprocess.run(
        ["groff", "-Kutf8", "-man", "-ww", "-z", "-Tutf8", *files],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (run.returncode, run.stderr) == (0, "")
