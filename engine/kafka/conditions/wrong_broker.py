"""The condition of clients whose address for a leader leads to another broker. Only error paths call this module.

After a change of leader, a client gets NOT_LEADER_OR_FOLLOWER until it refreshes its metadata, which takes seconds.
One that still gets it much later, on the same connection and under the same leader, takes this broker for that leader.
"""

import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING

from engine.controller.standing import Standing
from engine.kafka import leader_hints
from engine.kafka.conditions.rejection import describe_client, rejection

if TYPE_CHECKING:
    from engine.kafka.connection import KafkaConnection

LASTING_S = 20.0
SECONDS_MIN = 5
"""The number of separate seconds with a refusal, which a client that retries exceeds."""
PAUSE_S = 30.0
"""A longer time without a refusal ends a streak."""
STREAKS_MAX = 1000
"""The most streaks that span connections. The least recent one is dropped."""

WRONG_BROKER = rejection(
    name="requests_to_wrong_broker",
    area="listeners",
    summary="clients at {subject} keep reaching the wrong broker",
    fix="make each advertised address lead to its own broker: check the load balancers, forwarded ports and DNS "
    "names that these clients use; only the bootstrap address may lead to any broker",
    expires_s=60.0,
    log_level=logging.WARNING,
)


@dataclass(slots=True)
class Streak:
    """A client's refusals for one target, which have had no long pause."""

    target: tuple[str, int]
    """A partition, or a client's host and the broker that it expects."""
    leader: tuple[int, int]
    """The node id and the leader epoch of the broker that the client should have reached."""
    first_s: float
    last_s: float
    seconds: int = 1

    def extend(self, now_s: float) -> bool:
        """Count a refusal in another second, and return whether the streak has lasted long enough to report."""
        self.last_s = now_s
        self.seconds += 1
        return self.seconds >= SECONDS_MIN and now_s - self.first_s >= LASTING_S


def not_leader(connection: KafkaConnection, client_id: str | None, topic: str, index: int) -> None:
    """Count a NOT_LEADER_OR_FOLLOWER response. One partition of a connection suffices to show the fault."""
    services, streak = connection.services, connection.wrong_broker
    now_s = services.clock.monotonic()
    if streak is not None and now_s - streak.last_s > PAUSE_S:
        streak = None
    if streak is not None and (streak.target != (topic, index) or now_s - streak.last_s < 1):
        return
    leader = leader_hints.leader_of(services, topic, index)
    if leader[0] < 0 or services.controller.standing is not Standing.CURRENT:
        connection.wrong_broker = None
    elif streak is None or streak.leader != leader:
        connection.wrong_broker = Streak((topic, index), leader, now_s, now_s)
    elif streak.extend(now_s):
        WRONG_BROKER.report(
            connection.session.host,
            f"{describe_client(connection.session, client_id)} has got NOT_LEADER_OR_FOLLOWER from broker "
            f"{services.node_id} for {now_s - streak.first_s:.0f} s, although {_broker(connection, leader[0])} "
            f"has led {topic}/{index} throughout",
        )


def other_broker_expected(connection: KafkaConnection, client_id: str | None, node_id: int) -> None:
    """Count a connection that names another broker of this cluster (KIP-1242), which the client then closes."""
    services, session = connection.services, connection.session
    streaks, target, now_s = services.misdirected, (session.host, node_id), services.clock.monotonic()
    streak = streaks.pop(target, None)
    if streak is None or now_s - streak.last_s > PAUSE_S:
        streak = Streak(target, (node_id, -1), now_s, now_s)
    elif now_s - streak.last_s >= 1 and streak.extend(now_s):
        WRONG_BROKER.report(
            session.host,
            f"{describe_client(session, client_id)} has kept reaching broker {services.node_id} for "
            f"{now_s - streak.first_s:.0f} s, although it connects to {_broker(connection, node_id)}",
        )
    streaks[target] = streak
    if len(streaks) > STREAKS_MAX:
        del streaks[next(iter(streaks))]


def _broker(connection: KafkaConnection, node_id: int) -> str:
    endpoints = leader_hints.endpoints(connection.services, connection.session.listener, [node_id])
    return f"broker {node_id}" + "".join(f" at {host}:{port}" for _, host, port, _ in endpoints)
