"""Broker components for tests that have no cluster around them."""

from engine.controller.queries import PeerStatus
from engine.controller.runtime import Controller
from engine.partition.manager import ClusterTopics

NO_METADATA = ClusterTopics(
    is_known=lambda _topic, _index: False,
    is_disabled=lambda _topic, _index: False,
    name_of=lambda _topic_id: None,
)


def no_assignment(_log):
    """The `assignment` of a `GroupManager` without a controller."""


def standalone_controller(**arguments):
    """Return a controller to which every registered broker appears healthy."""
    peers = PeerStatus(
        alive=lambda node: node in controller.brokers,
        is_relayed=lambda _node: False,
        is_unreachable=lambda _node: False,
        takes_partitions=lambda _node: True,
    )
    controller = Controller(peers=peers, **arguments)
    return controller
