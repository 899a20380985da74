"""Which brokers a listener lists, when the brokers do not all have it."""

from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.controller.tables.brokers import Broker, Endpoint
from engine.kafka.cluster_view import brokers_of


@pytest.mark.parametrize(("second_host", "listed"), [("a", ["a", "b"]), ("a.inside", ["a.inside"])])
def test_a_listener_with_the_same_advertised_address_stands_in(second_host, listed):
    own = (Endpoint(name="", host="a", port=9092), Endpoint(name="second", host=second_host, port=9092))
    endpoints = {0: own, 1: (Endpoint(name="", host="b", port=9092),)}
    brokers = {
        node: Broker(node_id=node, host_uuid=UUID(int=node), host="", rack=None, endpoints=each)
        for node, each in endpoints.items()
    }
    services = SimpleNamespace(
        node_id=0, advertised={each.name: each for each in own}, controller=SimpleNamespace(brokers=brokers)
    )
    assert [each.host for each in brokers_of(services, "second")] == listed
