"""What the comparison of two releases accepts, with handwritten results."""

from dataclasses import replace

from tests.compatibility.generated.comparison import (
    Correction,
    Observation,
    Step,
    Subject,
    differences,
    observe_both,
)
from tests.compatibility.generated.corruption import corrupted

OLD = [Step(True, {"exit": 0, "stored": ["header", "a", "b"]}), Step(True, {"values": {"eth0": "0f"}})]
RIGHT = [OLD[0].having({"stored": ["a", "b"]}), OLD[1]]
RULES = {"header": Correction(lambda _, steps: [steps[0].having({"stored": ["a", "b"]}), *steps[1:]], None)}
FAILED = Step(False, {"exit": 1})


def differing(old, new, rules):
    return [each.index for each in differences(Observation(0, None, old, new), rules)]


def test_a_rule_accepts_only_the_result_that_it_states():
    assert differing(OLD, RIGHT, RULES) == []
    assert differing(OLD, OLD, RULES) == [0]
    wrong = list(corrupted(RIGHT))
    assert [OLD[0].having({"stored": ["a"]}), OLD[1]] in wrong
    assert [each for each in wrong if not differing(OLD, each, RULES)] == []


def test_steps_after_a_difference_are_compared():
    assert differing(OLD, [RIGHT[0], FAILED], RULES) == [1]
    assert differing(OLD, [FAILED, FAILED], {}) == [0, 1]


def test_a_failed_step_may_succeed_unless_a_rule_states_its_result():
    assert differing([FAILED, OLD[1]], [OLD[0], RIGHT[0]], {}) == []
    succeeds = {"succeeds": Correction(lambda _, steps: [RIGHT[0], *steps[1:]], None)}
    assert differing([FAILED, OLD[1]], [OLD[0], RIGHT[0]], succeeds) == [0, 1]


def test_only_a_setting_that_the_old_source_lacks_is_an_addition(tmp_path):
    (tmp_path / "engine").mkdir()
    (tmp_path / "engine" / "settings.py").write_text('NAMES = ["known"]\n')
    facts = {"old": {}, "new": {"known": 1, "novel": 1}}
    subject = Subject(None, lambda _, directory, __: [[Step(True, facts[directory.name])]], None, 1)
    for run, (setting_of, changed) in enumerate([(None, {"known", "novel"}), (str, {"known"})]):
        (seen,) = observe_both(
            replace(subject, setting_of=setting_of), tmp_path, tmp_path, {0: None}, tmp_path / str(run)
        )
        assert [each.changed for each in differences(seen, {})] == [changed]
