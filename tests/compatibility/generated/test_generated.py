"""Generated inputs have the same results as on the previous release's own code. Needs the git history."""

import importlib
import re
import shutil
from collections import Counter
from dataclasses import replace

import pytest

from tests.compatibility.cluster_versions import PREVIOUS
from tests.compatibility.generated.comparison import differences, expected, generated, observe_both
from tests.compatibility.generated.corruption import corrupted
from tests.compatibility.program import released_source
from tests.support.brokers.broker import ROOT
from tests.support.seeds import FIRST_SEED, chunks

pytestmark = pytest.mark.timeout(1500)

SUBJECTS = ("tuning", "topic_configs", "bootstrap", "command_line")
REGRESSED = ("64f24137", "87275367")
"""Two releases between which each subject has a known regression."""
SOAK_INPUTS, CHUNK = 2000, 500
ADDITIONS = {
    "rpk/tune/tuners/table.py": (
        "    cpu.TUNER,\n",
        '    cpu.TUNER,\n    __import__("dataclasses").replace(swappiness.TUNER, name="novel", key="tune_novel"),\n',
    ),
    "engine/model/topic_properties.py": (
        '    (\n        "flush.messages",',
        '    ("novel.config", 14, _ORDINARY, "long", integer(1, 9), 1, "New."),\n    (\n        "flush.messages",',
    ),
    "rpk/topic/create.py": (
        "\n) -> None:",
        '\n    novel: Annotated[bool, Option("--novel", help="New.")] = False,\n) -> None:',
    ),
}
"""Edits that add a tuner, a topic config and a flag."""


@pytest.fixture(params=SUBJECTS)
def subject(request):
    return importlib.import_module(f"tests.compatibility.generated.{request.param}").SUBJECT


def assert_only_corrections(subject, inputs, directory, checkout=ROOT):
    observations = observe_both(subject, released_source(PREVIOUS), checkout, inputs, directory)
    corrected = Counter(name for each in observations for name in expected(each, subject.corrections)[1])
    print(f"corrected results in {len(inputs)} inputs: {dict(corrected)}")
    breaks = [found for each in observations if (found := list(differences(each, subject.corrections)))]
    shown = "\n".join(str(difference) for found in breaks[:10] for difference in found[:2])
    assert not breaks, f"{len(breaks)} of {len(inputs)} inputs differ from {PREVIOUS}:\n{shown}"
    return observations


@pytest.mark.integration
def test_a_sample_matches_the_previous_release_and_no_rule_excuses_a_fault(subject, tmp_path):
    examples = {name: correction.example for name, correction in subject.corrections.items()}
    inputs = generated(subject, range(FIRST_SEED, FIRST_SEED + subject.sample)) | examples
    for observation in assert_only_corrections(subject, inputs, tmp_path):
        if observation.label in examples:
            assert observation.label in expected(observation, subject.corrections)[1]
            for wrong in corrupted(observation.new):
                assert any(differences(replace(observation, new=wrong), subject.corrections)), wrong


@pytest.mark.soak
@pytest.mark.parametrize("start", range(0, SOAK_INPUTS, CHUNK))
def test_many_inputs_match_the_previous_release(subject, start, tmp_path):
    first = FIRST_SEED + start
    assert_only_corrections(subject, generated(subject, range(first, first + CHUNK)), tmp_path)


@pytest.mark.soak
def test_a_new_tuner_config_and_flag_need_no_rule(subject, tmp_path):
    checkout = tmp_path / "checkout"
    for package in ("rpk", "engine", "rpk_transform"):
        shutil.copytree(ROOT / package, checkout / package, ignore=shutil.ignore_patterns("*.so", "*.c"))
    shutil.copy(ROOT / "pyproject.toml", checkout)
    for name, (anchor, edited) in ADDITIONS.items():
        text = (checkout / name).read_text()
        assert anchor in text, f"update the edit of {name}"
        (checkout / name).write_text(text.replace(anchor, edited, 1))
    inputs = generated(subject, range(FIRST_SEED, FIRST_SEED + subject.sample))
    assert_only_corrections(subject, inputs, tmp_path, checkout)


@pytest.mark.soak
def test_the_generator_finds_a_released_regression(subject, tmp_path):
    old, new = map(released_source, REGRESSED)
    found = (
        difference
        for first in chunks(SOAK_INPUTS, subject.sample)
        for observation in observe_both(
            subject, old, new, generated(subject, range(first, first + subject.sample)), tmp_path / str(first)
        )
        for difference in differences(observation, {})
    )
    regression = next(filter(subject.known_regression, found), None)
    assert regression, f"{SOAK_INPUTS} inputs do not show the known regression"
    print(regression)


def test_the_release_notes_name_every_correction(subject):
    notes = (ROOT / "docs/reference/release-changes.md").read_text()
    latest = re.split(r"(?m)^## ", notes)[1]
    assert [name for name in subject.corrections if f"\n| {name} |" not in latest] == []
