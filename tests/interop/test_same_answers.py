"""Differential tests that compare the responses of the bundled engine and Apache Kafka field by field."""

import re

import pytest

from engine.controller.decisions.topic_configs import checked_configs
from engine.wire.api_keys import ApiKey
from tests.interop.deliberate_differences import DIFFERENCES
from tests.interop.exchanges import Recorder, run
from tests.support.brokers.broker import BrokerProcess
from tests.support.clients.raw_kafka import RawKafka
from tests.support.external import apache_kafka
from tests.support.external.apache_kafka import ApacheKafka

pytestmark = [pytest.mark.interop, pytest.mark.timeout(300)]


def advertised(bootstrap: str) -> dict[int, tuple[int, int]]:
    with RawKafka(bootstrap) as raw:
        response = raw.ask(ApiKey.API_VERSIONS, 0, {})
    return {api.api_key: (api.min_version, api.max_version) for api in response.api_keys}


UNORDERED = {"/configs": "name", "/credential_infos": "mechanism"}
"""Path suffixes of unordered lists, mapped to the field that identifies an item."""


def differences(path: str, ours: object, theirs: object):
    """Yield (path, ours, theirs) for every leaf that differs."""
    if isinstance(ours, dict) and isinstance(theirs, dict):
        for name in sorted(ours.keys() | theirs.keys()):
            yield from differences(f"{path}/{name}", ours.get(name, "(absent)"), theirs.get(name, "(absent)"))
    elif isinstance(ours, list) and isinstance(theirs, list):
        key = next((name for ending, name in UNORDERED.items() if path.endswith(ending)), None)
        if key is not None:
            by_key = ({str(our_value[key]): our_value for our_value in side} for side in (ours, theirs))
            yield from differences(path, *by_key)
            return
        if len(ours) != len(theirs):
            yield path, ours, theirs
            return
        for at, (our_value, their_value) in enumerate(zip(ours, theirs, strict=True)):
            yield from differences(f"{path}/{at}", our_value, their_value)
    elif ours != theirs:
        yield path, ours, theirs


def expected(path: str, ours: object, theirs: object) -> bool:
    if "/configs/" in path and theirs == "(absent)":
        return True  # more configs than Apache Kafka has do no harm
    is_epoch = re.search(r"^(CONSUMER|SHARE)_GROUP_.*/(member|group|assignment)_epoch$", path)
    if is_epoch and isinstance(ours, int) and theirs == ours + 1:
        return True  # a new group has epoch 0 here and 1 in Apache Kafka; clients only echo epochs
    return any(re.search(pattern, path) for pattern, _ in DIFFERENCES)


@pytest.fixture(scope="module")
def engine_responses(tmp_path_factory):
    """Our responses and Apache Kafka's, each keyed by request label, and the API versions that both support."""
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    directory = tmp_path_factory.mktemp("same-answers")
    ours = BrokerProcess(
        directory / "ours", cluster={"auto_create_topics_enabled": False}, node={"node_id": 1}
    )
    with ours, ApacheKafka(directory / "theirs") as theirs:
        spans = advertised(ours.bootstrap), advertised(theirs.bootstrap)
        common = {
            key: (max(spans[0][key][0], spans[1][key][0]), min(spans[0][key][1], spans[1][key][1]))
            for key in spans[0].keys() & spans[1].keys()
        }
        recorders = [Recorder(engine.bootstrap, common) for engine in (ours, theirs)]
        for recorder in recorders:
            with recorder.raw:
                run(recorder)
        assert "Traceback" not in ours.log_path.read_text(errors="replace"), ours.log_tail()
        yield recorders[0].responses, recorders[1].responses, common


def test_every_common_api_version_is_exercised(engine_responses):
    exercised = {tuple(label.split(" ")[:2]) for label in engine_responses[0]}
    missing = [
        (ApiKey(key).name, version)
        for key, (low, high) in engine_responses[2].items()
        for version in range(low, high + 1)
        if (ApiKey(key).name, str(version)) not in exercised
    ]
    # Produce 0 to 2 is advertised and closes the connection in both.
    assert [pair for pair in missing if pair[0] not in {"PRODUCE", "API_VERSIONS"} or pair[1] > 2] == []


def test_responses_match_except_for_listed_differences(engine_responses):
    ours, theirs, _ = engine_responses
    unexpected = [
        f"{path}\n    ours   {our_value!r}\n    theirs {their_value!r}"
        for label in theirs
        for path, our_value, their_value in differences(label, ours.get(label, "(not asked)"), theirs[label])
        if not expected(path, our_value, their_value)
    ]
    assert not unexpected, f"{len(unexpected)} differences:\n" + "\n".join(unexpected)


def test_every_topic_config_of_apache_kafka_is_accepted_with_its_default(engine_responses):
    results = [
        result
        for label, response in engine_responses[1].items()
        if label.startswith("DESCRIBE_CONFIGS") and isinstance(response, dict)
        for result in response["results"]
        if result["resource_type"] == 2
    ]
    configs = {config["name"]: config["value"] for result in results for config in result["configs"]}
    assert "unclean.leader.election.enable" in configs
    assert checked_configs(list(configs.items())) == configs


def test_every_listed_difference_occurs(engine_responses):
    ours, theirs, _ = engine_responses
    paths = [path for label in theirs for path, *_ in differences(label, ours.get(label), theirs[label])]
    unused = [pattern for pattern, _ in DIFFERENCES if not any(re.search(pattern, path) for path in paths)]
    assert unused == []
