"""Generated inputs have the same results as on the previous release's own code. Needs the git history."""

import importlib
import re
from collections import Counter

import pytest

from tests.compatibility.cluster_versions import PREVIOUS
from tests.compatibility.generated.comparison import differences
from tests.compatibility.program import released_source
from tests.support.brokers.broker import ROOT
from tests.support.seeds import FIRST_SEED, chunks

pytestmark = pytest.mark.timeout(1500)

SUBJECTS = ("tuning", "topic_configs", "bootstrap", "command_line")
REGRESSED = ("64f24137", "87275367")
"""Two releases between which each subject has a known regression."""
SOAK_INPUTS, CHUNK = 2000, 500


@pytest.fixture(params=SUBJECTS)
def subject(request):
    return importlib.import_module(f"tests.compatibility.generated.{request.param}").SUBJECT


def assert_only_corrections(subject, first, count, directory):
    seeds = range(first, first + count)
    excused, breaks = Counter(), []
    for difference in differences(subject, released_source(PREVIOUS), ROOT, seeds, directory):
        names = [name for name, rule in subject.corrections.items() if rule(difference)]
        excused.update(names[:1])
        if not names:
            breaks.append(str(difference))
    print(f"corrected results in {count} inputs: {dict(excused)}")
    assert not breaks, f"{len(breaks)} of {count} inputs differ from {PREVIOUS}:\n" + "\n".join(breaks[:10])


@pytest.mark.integration
def test_a_sample_matches_the_previous_release(subject, tmp_path):
    assert_only_corrections(subject, FIRST_SEED, subject.sample, tmp_path)


@pytest.mark.soak
@pytest.mark.parametrize("start", range(0, SOAK_INPUTS, CHUNK))
def test_many_inputs_match_the_previous_release(subject, start, tmp_path):
    assert_only_corrections(subject, FIRST_SEED + start, CHUNK, tmp_path)


@pytest.mark.soak
def test_the_generator_finds_a_released_regression(subject, tmp_path):
    old, new = map(released_source, REGRESSED)
    found = (
        difference
        for first in chunks(SOAK_INPUTS, subject.sample)
        for difference in differences(
            subject, old, new, range(first, first + subject.sample), tmp_path / str(first)
        )
    )
    regression = next(filter(subject.known_regression, found), None)
    assert regression, f"{SOAK_INPUTS} inputs do not show the known regression"
    print(regression)


def test_the_release_notes_name_every_correction(subject):
    notes = (ROOT / "docs/reference/release-changes.md").read_text()
    latest = re.split(r"(?m)^## ", notes)[1]
    assert [name for name in subject.corrections if f"\n| {name} |" not in latest] == []
