"""Finds the replicas that are outside a topic's declared `placement.racks`, and adds them to a plan as drift."""

from collections.abc import Mapping

from rpk.client.kafka import client as kafka
from rpk.client.kafka.model import Metadata
from rpk.config.lists import comma_separated
from rpk.config.run import Run
from rpk.declarative.observer import REQUEST_S
from rpk.declarative.state import Desired, Observed, Topic
from rpk.declarative.steps import UPDATE, Change, Plan, Step
from rpk.declarative.topic_steps import PLACEMENT_RACKS

_MISPLACED = "replicas outside the racks"


def check_placement(run: Run, desired: Desired, observed: Observed, plan: Plan) -> None:
    """Add the misplaced replicas of existing topics to `plan`. Raises RpkError."""
    declared = {
        name: topic.configs[PLACEMENT_RACKS]
        for name, topic in desired.topics.items()
        if name in observed.topics and topic.configs.get(PLACEMENT_RACKS, "").strip()
    }
    if declared:
        with kafka.connect(run, timeout_s=REQUEST_S) as client:
            add_moves(plan, declared, client.metadata(list(declared)))


def add_moves(plan: Plan, declared: Mapping[str, str], metadata: Metadata) -> None:
    """Add a change for each topic with misplaced replicas. `declared` maps topics to their `placement.racks`."""
    racks = {broker.node_id: broker.rack for broker in metadata.brokers}
    updates = {
        step.key: at for at, step in enumerate(plan.steps) if (step.kind, step.action) == ("topics", UPDATE)
    }
    for topic in metadata.topics:
        allowed = comma_separated([declared[topic.name]])
        nodes = [node for partition in topic.partitions for node in partition.replicas]
        if offline := sorted(set(nodes) - racks.keys()):
            plan.notes.append(
                f"the racks of topic {topic.name} cannot be verified while these brokers are offline: "
                f"{', '.join(map(str, offline))}"
            )
        if not (count := sum(node in racks and racks[node] not in allowed for node in nodes)):
            continue
        change = Change(_MISPLACED, str(count), "0")
        if (at := updates.get(topic.name)) is not None:
            plan.steps[at] = plan.steps[at]._replace(changes=(*plan.steps[at].changes, change))
        else:
            # The cluster moves the replicas by itself. Setting the config again changes nothing.
            payload = Topic(configs={PLACEMENT_RACKS: declared[topic.name]})
            plan.steps.append(Step("topics", UPDATE, topic.name, (change,), payload))
    plan.steps.sort(key=lambda step: step.phase)


def is_move(step: Step) -> bool:
    """Whether the step only waits for replicas to move into their racks."""
    return step.kind == "topics" and [change.key for change in step.changes] == [_MISPLACED]
