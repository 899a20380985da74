"""The parts of `make soak` cover every soak test, continue after an interruption, and never hide a failure."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tools import soak, soak_results
from tools.soak_results import Row

ROOT = Path(__file__).resolve().parents[1]
SAMPLE = """
import os, pathlib, pytest

pytestmark = pytest.mark.soak

@pytest.fixture(autouse=True)
def record(request):
    with open("started", "a") as file:
        file.write(f"{request.node.name} {os.environ['RPK_SEED']}\\n")

def test_first():
    assert not os.path.exists("fail")

def test_second():
    if os.path.exists("interrupt"):
        raise KeyboardInterrupt
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A project whose only part has the two tests of `SAMPLE`."""
    (tmp_path / "tests" / "support").mkdir(parents=True)
    (tmp_path / "tests" / "support" / "install-peers.sh").symlink_to("/bin/true")
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    (tmp_path / "journal.py").symlink_to(ROOT / "tests" / "support" / "journal.py")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p journal -p xdist -p hypothesispytest")
    monkeypatch.delenv("RPK_SEED", raising=False)
    monkeypatch.setattr(soak, "ROOT", tmp_path)
    monkeypatch.setattr(soak, "RESULTS", tmp_path / "results")
    monkeypatch.setattr(soak, "PARTS", {"sample": soak.Part(("test_sample.py",), workers=0)})
    return tmp_path


def started(project):
    return [line.split() for line in (project / "started").read_text().splitlines()]


@pytest.mark.integration
def test_interrupted_part_continues_with_its_seed_and_is_not_repeated_once_passed(project):
    (project / "interrupt").touch()
    assert soak.main([]) == 1
    assert "interrupted" in soak.summary()
    (project / "interrupt").unlink()
    assert soak.main([]) == soak.main([]) == 0
    names, seeds = zip(*started(project), strict=True)
    assert names == ("test_first", "test_second", "test_second")
    assert len(set(seeds)) == 1
    assert re.search(rf"sample +passed +unknown .* {seeds[0]} .* 2 passed", soak.summary())
    shutil.rmtree(soak.RESULTS)
    assert soak.pending("unknown") == [], "the committed table alone has the result"


@pytest.mark.integration
def test_failure_before_an_interruption_fails_the_continued_part(project):
    for name in ("fail", "interrupt"):
        (project / name).touch()
    assert soak.main([]) == 1
    for name in ("fail", "interrupt"):
        (project / name).unlink()
    assert soak.main([]) == 1
    assert re.search("sample +failed .* 1 failed, 1 passed +test_first", soak.summary())


@pytest.mark.integration
@pytest.mark.parametrize(
    ("source", "workers", "expected"),
    [
        ("def test(): pytest.skip('a |\\nb')", 0, ("incomplete", "2 passed, 1 skipped", "a &#124; b")),
        ("pytest.importorskip('absent', reason='why')", 2, ("incomplete", "2 passed, 1 skipped", "why")),
        ("@pytest.mark.xfail(strict=True)\ndef test(): 1 / 0", 1, ("passed", "2 passed, 1 xfailed", "")),
        ("@pytest.mark.xfail(strict=True)\ndef test(): ...", 0, ("failed", "1 failed, 2 passed", "test")),
    ],
    ids=["skipped test", "skipped module", "expected failure", "unexpected pass"],
)
def test_only_a_part_without_skips_or_unexpected_results_passes(project, source, workers, expected):
    (project / "test_other.py").write_text(f"import pytest\npytestmark = pytest.mark.soak\n{source}")
    soak.PARTS["sample"] = soak.Part(("test_sample.py", "test_other.py"), workers=workers)
    soak_results.write(project / soak.TABLE, {"sample": Row("sample", "passed", "earlier")})
    assert soak.main([]) == (expected[0] != "passed")
    row = soak.recorded()["sample"]
    assert (row.result, row.tests, row.notes) == expected
    assert "earlier" not in (project / soak.TABLE).read_text()


def test_parts_without_a_result_run_first_and_then_the_oldest(project, monkeypatch):
    rows = [
        Row("current", "passed", "head", "2026-01-04 00:00"),
        Row("failed", "failed", "head", "2026-01-03 00:00"),
        Row("newer", "passed", "b", "2026-01-02 10:00"),
        Row("older", "passed", "a", "2026-01-02 09:00"),
    ]
    soak_results.write(project / soak.TABLE, {row.part: row for row in rows})
    monkeypatch.setattr(soak, "PARTS", dict.fromkeys([*(row.part for row in rows), "new"]))
    assert soak.pending("head") == ["new", "older", "newer", "failed"]


@pytest.mark.parametrize("second", ["| b | passed |", "| a | failed | | | | | | |"])
def test_malformed_or_duplicate_row_is_refused(tmp_path, second):
    (tmp_path / "table").write_text(f"| a | passed | | | | | | |\n{second}\n")
    with pytest.raises(ValueError, match="table:2 is a malformed or duplicate row"):
        soak_results.read(tmp_path / "table", ["a"])


def test_the_committed_table_has_one_row_for_each_part(tmp_path):
    soak_results.write(tmp_path / "table", soak.recorded())
    assert (ROOT / soak.TABLE).read_text() == (tmp_path / "table").read_text()


@pytest.mark.integration
def test_every_change_except_a_result_counts_as_another_commit(project):
    git = ["git", "-C", project, "-c", "user.name=a", "-c", "user.email=a@localhost"]
    for arguments in (["init"], ["add", "."], ["commit", "--message", "first"]):
        subprocess.run([*git, *arguments], check=True, capture_output=True)
    commits = [soak.current_commit()]
    (project / soak.TABLE).write_text("results")
    for arguments in (["status"], ["add", "."], ["commit", "--message", "results"]):
        subprocess.run([*git, *arguments], check=True, capture_output=True)
        assert soak.current_commit() == commits[0]
    for text in ("one", "two"):
        (project / "test_sample.py").write_text(text)
        commits.append(soak.current_commit())
    assert len(set(commits)) == 3


def test_each_file_with_soak_tests_belongs_to_exactly_one_part():
    def selects(arguments, path):
        def contains(parent):
            return path == parent or path.startswith(f"{parent}/")

        ignored = [each.removeprefix("--ignore=") for each in arguments if each.startswith("--ignore=")]
        return any(map(contains, arguments)) and not any(map(contains, ignored))

    selections = [soak.selection(part) for part in soak.PARTS.values() if not part.selector]
    files = [
        str(path.relative_to(ROOT))
        for path in (ROOT / "tests").rglob("test_*.py")
        if re.search(r"mark\.soak|support\.seeds import .*\bseeds\b", path.read_text())
        and path.name != "test_soak.py"
    ]
    assert len(files) > 50
    assert [path for path in files if sum(selects(each, path) for each in selections) != 1] == []
