"""Chooses the next step of scaling or of a rolling restart. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple


class Pod(NamedTuple):
    """A broker's pod."""

    ordinal: int
    is_outdated: bool = False
    is_running: bool = True
    is_ready: bool = True
    is_terminating: bool = False
    problem: str = ""
    """The reason that Kubernetes gives for the pod not running, if any."""


class Member(NamedTuple):
    """A broker as the cluster reports it. `ordinal` is None if its address is not that of a pod."""

    node_id: int
    ordinal: int | None
    is_alive: bool = True
    is_draining: bool = False


class PendingRemoval(NamedTuple):
    """The pod that is being removed, and its brokers. Saved before they are decommissioned."""

    ordinal: int
    node_ids: tuple[int, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedState:
    """The observed state of a StatefulSet and its cluster."""

    desired_replicas: int
    replicas: int
    pods: Sequence[Pod]
    members: Sequence[Member] | None
    """The cluster's brokers, or None if no broker responds."""
    leaving: PendingRemoval | None = None


class Step(NamedTuple):
    """The operator's next action. `number` is the new replica count for `scale`, and otherwise a pod ordinal.

    `restart` deletes a pod if the restart probes allow it; `replace` deletes one that is not serving, and
    `discard` one beyond the replica count, which the admission policy keeps from the StatefulSet's controller.
    """

    action: Literal["none", "scale", "restart", "replace", "discard", "decommission", "remove", "keep"]
    status: str
    number: int = 0


def next_step(view: ObservedState) -> Step:
    """Return the next step. The caller reads the state again after executing it."""
    if view.leaving is None and view.desired_replicas > view.replicas:
        return Step("scale", f"scaling up to {view.desired_replicas} brokers", view.desired_replicas)
    if (last := _highest_data_ordinal(view)) >= view.replicas:
        return Step("scale", f"restoring pod {last}, whose broker was not decommissioned", last + 1)
    pods = {pod.ordinal: pod for pod in view.pods}
    if stuck := [pod for pod in view.pods if _is_stuck(pod, view)]:
        return Step(
            "replace", f"replacing pod {stuck[0].ordinal}, which is outdated and down", stuck[0].ordinal
        )
    if view.members is None:
        problems = (f"; pod {pod.ordinal}: {pod.problem}" for pod in view.pods if pod.problem)
        return Step("none", f"waiting for a broker to answer{next(problems, '')}")
    for pod in view.pods:
        # No member has such an ordinal, or its pod would have been restored above.
        if pod.ordinal >= view.replicas and not pod.is_ready and not pod.is_terminating:
            return Step("discard", f"deleting pod {pod.ordinal}, which is not a member", pod.ordinal)
    if view.leaving is not None or view.desired_replicas < view.replicas:
        return _shrink(view, view.members, pods)
    return _roll(view, view.members, pods)


def _highest_data_ordinal(view: ObservedState) -> int:
    """The highest ordinal that may hold data. A new installation or `kubectl scale` can leave it without a pod."""
    ordinals = [member.ordinal for member in view.members or () if member.ordinal is not None]
    if view.leaving is not None:
        # The step `remove` lowers the count and clears `leaving` in one write, so this never undoes it.
        ordinals.append(view.leaving.ordinal)
    return max(ordinals, default=-1)


def _is_stuck(pod: Pod, view: ObservedState) -> bool:
    """Whether a corrected template should reach the pod at once: waiting for its health would never end."""
    if not pod.is_outdated or pod.is_ready or pod.is_terminating:
        return False
    if view.members is None:
        return not pod.is_running or not any(each.is_ready for each in view.pods)
    return not any(member.is_alive for member in view.members if member.ordinal == pod.ordinal)


def _shrink(view: ObservedState, members: Sequence[Member], pods: Mapping[int, Pod]) -> Step:
    if view.leaving is None:
        last = view.replicas - 1
        if any(member.ordinal == last for member in members):
            return Step("decommission", f"decommissioning the broker of pod {last}", last)
        if last in pods and pods[last].is_ready:
            return Step("none", f"waiting for the cluster to list the broker of pod {last}")
        return Step("scale", f"removing pod {last}, which never joined; its volume is kept", last)
    ordinal = view.leaving.ordinal
    left = [member for member in members if member.node_id in view.leaving.node_ids]
    if not left:
        return Step("remove", f"removing pod {ordinal} and its volume", ordinal)
    if view.desired_replicas > ordinal and not any(member.is_draining for member in left):
        return Step("keep", f"keeping pod {ordinal}", ordinal)
    return Step("decommission", f"decommissioning the broker of pod {ordinal}", ordinal)


def _roll(view: ObservedState, members: Sequence[Member], pods: Mapping[int, Pod]) -> Step:
    for ordinal in range(view.replicas):
        pod = pods.get(ordinal)
        is_alive = any(member.is_alive for member in members if member.ordinal == ordinal)
        if pod is None:
            return Step("none", f"waiting for pod {ordinal} to be created; see the StatefulSet's events")
        if pod.is_terminating or not pod.is_ready or not is_alive:
            return Step("none", f"waiting for pod {ordinal} to be ready{pod.problem and ': '}{pod.problem}")
    if outdated := [pod.ordinal for pod in view.pods if pod.is_outdated and pod.ordinal < view.replicas]:
        return Step("restart", f"restarting pod {max(outdated)}", max(outdated))
    if lost := [member.node_id for member in members if not member.is_alive]:
        return Step("none", f"broker {lost[0]} is down and has no pod: decommission it if its volume is lost")
    return Step("none", f"{view.replicas} of {view.replicas} brokers are ready and up to date")
