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

WRONG_BROKER = rejection(
    name="requests_to_wrong_broker",
    area="listeners",
    summary="clients at {subject} keep sending requests to a broker that does not lead the partition",
    fix="make each advertised address lead to its own broker: check the load balancers, forwarded ports and DNS "
    "names that these clients use; only the bootstrap address may lead to any broker",
    expires_s=60.0,
    log_level=logging.WARNING,
)


@dataclass(slots=True)
class Streak:
    """A connection's refusals for one partition under one leader. One partition suffices to show the fault."""

    partition: tuple[str, int]
    leader: tuple[int, int]
    """The node id and the leader epoch."""
    first_s: float
    last_s: float
    seconds: int = 1


def not_leader(connection: "KafkaConnection", client_id: str | None, topic: str, index: int) -> None:
    """Count a NOT_LEADER_OR_FOLLOWER response, and report a streak that has lasted `LASTING_S`."""
    services, streak = connection.services, connection.wrong_broker
    now_s = services.clock.monotonic()
    if streak is not None and now_s - streak.last_s > PAUSE_S:
        streak = None
    if streak is not None and (streak.partition != (topic, index) or now_s - streak.last_s < 1):
        return
    leader = leader_hints.leader_of(services, topic, index)
    if leader[0] < 0 or services.controller.standing is not Standing.CURRENT:
        connection.wrong_broker = None
    elif streak is None or streak.leader != leader:
        connection.wrong_broker = Streak((topic, index), leader, now_s, now_s)
    else:
        streak.last_s = now_s
        streak.seconds += 1
        if streak.seconds >= SECONDS_MIN and now_s - streak.first_s >= LASTING_S:
            _report(connection, client_id, streak)


def _report(connection: "KafkaConnection", client_id: str | None, streak: Streak) -> None:
    services, session = connection.services, connection.session
    (topic, index), (leader, _) = streak.partition, streak.leader
    address = "".join(
        f" at {host}:{port}"
        for _, host, port, _ in leader_hints.endpoints(services, session.listener, [leader])
    )
    WRONG_BROKER.report(
        session.host,
        f"{describe_client(session, client_id)} has got NOT_LEADER_OR_FOLLOWER from broker {services.node_id} "
        f"for {streak.last_s - streak.first_s:.0f} s, although broker {leader}{address} has led {topic}/{index} "
        "throughout",
    )
