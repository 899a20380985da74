"""Every documented command, flag, setting, route and Python name of the previous release still exists."""

import pytest

from tests.compatibility import commands, python_api, session, settings
from tests.compatibility.documented import UserDocs
from tests.compatibility.facts import RECORDING, Facts, as_text, read, released_facts
from tests.compatibility.program import RELEASES, Program

pytestmark = pytest.mark.timeout(600)


@pytest.fixture
def program(tmp_path):
    with Program(tmp_path) as started:
        yield started


def assert_kept(part, facts, notes=()):
    required_facts = released_facts(part)
    assert required_facts, f"{part} is not recorded"
    if lost := required_facts - facts.all_facts:
        pytest.fail(
            "\n".join(["The previous release offered this, and it is gone:", as_text(lost), *notes]),
            pytrace=False,
        )


@pytest.mark.integration
def test_commands_and_flags(program):
    assert_kept("commands", commands.observe(program))


@pytest.mark.integration
def test_python_modules_and_pytest_plugin(program):
    assert_kept("python", python_api.observe(program))


@pytest.mark.integration
def test_settings_and_kafka_api_versions(program):
    assert_kept("settings", settings.observe(program))


@pytest.mark.integration
def test_output_exit_codes_routes_and_metrics(program):
    done = session.observe(program, released_facts("session"))
    assert_kept(
        "session", done.facts, [f"step failed: {step}: {reason}" for step, reason in done.failures.items()]
    )


def test_every_exception_names_a_recorded_fact():
    recorded = set().union(*(read(each) for each in RECORDING.glob("*.txt") if each.stem != "exceptions"))
    assert read(RECORDING / "exceptions.txt") <= recorded


def test_only_the_previous_release_has_an_interface_recording():
    assert {path.parent for path in RELEASES.glob("*/*.txt")} == {RECORDING}


@pytest.mark.integration
def test_a_recording_keeps_only_documented_names(program):
    docs = UserDocs(program)
    for part, subject, documented, other in [
        ("commands", "rpk topic list", "--detailed is a switch", "--unheard-of is a switch"),
        ("commands", "rpk topic list", "declares the field replicas", "declares the field unheard_of"),
        ("python", "rpk.pytest_plugin", "fixture kafka_broker has session scope", "marker unheard_of"),
        ("settings", "redpanda.yaml", "redpanda.data_directory", "redpanda.unheard_of"),
        ("session", "admin GET /v1/brokers/0", ".node_id integer", ".unheard_of integer"),
    ]:
        assert docs.limit(part, [(subject, documented), (subject, other)]) == {(subject, documented)}
    assert docs.limit("commands", [("rpk g", "exists"), ("rpk __complete", "exists")]) == {
        ("rpk g", "exists")
    }
    assert not docs.limit("session", [("admin GET /v1/unheard_of", "status 200")])


@pytest.mark.parametrize(
    ("later", "lost"),
    [
        ({"rows": [{"id": 2, "rack": "a", "load": 1, "new": 0}], "new": True}, set()),
        ({"rows": [{"id": 2, "load": 0.5}]}, {".rows[].rack exists"}),
        ({"rows": [{"id": "2", "rack": None, "load": None}]}, {".rows[].id integer", ".rows[].load number"}),
        ({"rows": []}, {".rows[].id integer", ".rows[].rack exists", ".rows[].load number"}),
    ],
)
def test_json_may_only_grow(later, lost):
    before, after = Facts(), Facts()
    before.add_json("command", {"rows": [{"id": 1, "rack": None, "load": 0.5}]})
    after.add_json("command", later)
    assert {statement for _, statement in before.recorded_facts - after.all_facts} == lost
