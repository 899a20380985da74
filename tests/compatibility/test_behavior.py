"""Scripts that worked with the previous release have the same results."""

from pathlib import Path

import pytest

from tests.compatibility.behavior import SCRIPTS, run_scripts
from tests.compatibility.facts import read, released_facts
from tests.compatibility.program import Program

pytestmark = pytest.mark.timeout(600)
CORRECTED = read(Path(__file__).with_name("corrected.txt"))


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory):
    with Program(tmp_path_factory.mktemp("behavior")) as program:
        return run_scripts(program)


@pytest.mark.integration
@pytest.mark.parametrize("name", SCRIPTS)
def test_script_has_its_released_results(outcomes, name):
    released = {statement for script, statement in released_facts("behavior") if script == name}
    assert released, "this script is not recorded"
    corrected = {statement for script, statement in CORRECTED if script == name}
    actual, stderr = outcomes[name].statements(), outcomes[name].result.stderr
    assert released | corrected == set(actual), "\n".join([SCRIPTS[name], *actual, stderr])


def test_no_recorded_script_was_removed():
    assert {script for script, _ in released_facts("behavior")} <= set(SCRIPTS)
