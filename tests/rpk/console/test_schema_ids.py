"""The subject versions of a schema ID or GUID."""

import pytest
import requests

from tests.support.brokers.console import Refused
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration


def test_id_and_guid_resolve_to_every_subject_version_of_the_schema(broker, console):
    def register(subject, schema):
        url = f"{broker.registry_url}/subjects/{subject}/versions"
        with requests.Session() as session:
            session.trust_env = False
            session.post(url, json={"schema": schema}, timeout=WAIT_SECONDS_MAX).raise_for_status()
            return session.get(f"{url}/latest", timeout=WAIT_SECONDS_MAX).json()

    register("widened", '"int"')
    register("widened", '"long"')
    registered = register("wide", '"long"')
    for name in ("id", "guid"):
        versions = console.query("schema.versions", schema=str(registered[name]))["versions"]
        assert {(each["subject"], each["version"]) for each in versions} == {("widened", 2), ("wide", 1)}
    with pytest.raises(Refused, match="not found"):
        console.query("schema.versions", schema="999")
    with pytest.raises(Refused, match="schema"):
        console.query("schema.versions", schema="wide")
