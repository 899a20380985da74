"""The task assignor of streams groups: balanced, sticky, and with standby replicas in different processes."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from heapq import heapify, heappop, heappush

from engine.coordinator.groups.streams.quotas import Claim, quotas
from engine.coordinator.groups.streams.tasks import NO_TASKS, Role, Task, Tasks


@dataclass(frozen=True, slots=True, kw_only=True)
class Candidate:
    """A member as input to the assignor."""

    process_id: str
    target: Tasks = NO_TASKS
    """The member's previous target assignment."""
    offsets: Mapping[Task, int] = field(default_factory=dict)
    """The changelog offset of each task whose state the member reports. The keys have the active role."""


class _Loads:
    """The task count of each member, with a heap to find the least loaded."""

    def __init__(self, members: Mapping[str, Candidate], assigned: Mapping[str, Collection[Task]]) -> None:
        self._members = members
        self.counts = {member_id: len(tasks) for member_id, tasks in assigned.items()}
        self._heap = [(count, member_id) for member_id, count in self.counts.items()]
        """A min-heap of (count, member id). Outdated entries are dropped when they are popped."""
        heapify(self._heap)

    def add(self, member_id: str, count: int = 1) -> None:
        self.counts[member_id] += count
        heappush(self._heap, (self.counts[member_id], member_id))

    def least_loaded(self, excluded_processes: Collection[str]) -> str:
        """Return the least loaded member outside `excluded_processes`."""
        skipped: list[tuple[int, str]] = []
        while True:
            count, member_id = entry = heappop(self._heap)
            if count == self.counts[member_id]:
                skipped.append(entry)
                if self._members[member_id].process_id not in excluded_processes:
                    break
        for entry in skipped:
            heappush(self._heap, entry)
        return member_id


def assign(
    members: Mapping[str, Candidate],
    tasks: Mapping[str, int],
    *,
    stateful: Collection[str] = (),
    standbys: int = 0,
) -> dict[str, Tasks]:
    """Return each member's target assignment.

    `tasks` is the task count per subtopology. Each task of a `stateful` subtopology gets up to `standbys`
    standby replicas. Active tasks are balanced across the processes, and then across the threads of each.
    """
    threads: dict[str, list[str]] = {}
    for member_id in sorted(members):
        threads.setdefault(members[member_id].process_id, []).append(member_id)
    claims = _claims(members, stateful)
    by_process = _distribute(
        [Task(Role.ACTIVE, name, number) for name in sorted(tasks) for number in range(tasks[name])],
        {process_id: len(member_ids) for process_id, member_ids in threads.items()},
        [(members[member_id].process_id, task) for member_id, task in claims],
    )
    local_claims: dict[str, list[Claim]] = {process_id: [] for process_id in threads}
    for member_id, task in claims:
        local_claims[members[member_id].process_id].append((member_id, task))
    targets: dict[str, list[Task]] = {}
    for process_id, member_ids in threads.items():
        targets |= _distribute(by_process[process_id], dict.fromkeys(member_ids, 1), local_claims[process_id])
    if standbys := min(standbys, len(threads) - 1):
        _add_standbys(members, targets, claims, stateful, standbys)
    return {member_id: frozenset(assigned) for member_id, assigned in targets.items()}


def _claims(members: Mapping[str, Candidate], stateful: Collection[str]) -> list[Claim]:
    """Return the members' claims, strongest first: active tasks, standby replicas, then state on disk.

    Within each kind, stateful tasks come first, and then those whose state lags least. A member therefore
    gives up the tasks for which another has newer state.
    """
    newest: dict[Task, int] = {}
    for member in members.values():
        for task, offset in member.offsets.items():
            newest[task] = max(offset, newest.get(task, 0))
    ranked = []
    for member_id, member in members.items():
        kinds = dict.fromkeys(member.offsets, len(Role))
        kinds.update((Task(Role.ACTIVE, name, number), role) for role, name, number in member.target)
        for task, kind in kinds.items():
            lag = newest.get(task, 0) - member.offsets.get(task, -1)
            ranked.append((kind, task.subtopology not in stateful, lag, task.partition, member_id, task))
    return [entry[-2:] for entry in sorted(ranked)]


def _distribute(
    tasks: Sequence[Task], weights: Mapping[str, int], claims: Sequence[Claim]
) -> dict[str, list[Task]]:
    """Give each owner its quota of each subtopology, starting with the tasks that it claims."""
    if len(weights) == 1:
        return {owner: list(tasks) for owner in weights}
    room = quotas(tasks, weights, claims)
    assigned: dict[str, list[Task]] = {owner: [] for owner in weights}
    free = dict.fromkeys(tasks)
    for owner, task in claims:
        if task in free and room[owner, task.subtopology]:
            room[owner, task.subtopology] -= 1
            assigned[owner].append(task)
            del free[task]
    receivers: dict[str | None, list[str]] = {}
    for owner, name in room.elements():
        receivers.setdefault(name, []).append(owner)
    for task in reversed(free):
        assigned[receivers[task.subtopology].pop()].append(task)
    return assigned


def _add_standbys(
    members: Mapping[str, Candidate],
    targets: dict[str, list[Task]],
    claims: Sequence[Claim],
    stateful: Collection[str],
    standbys: int,
) -> None:
    """Add standby replicas to `targets`, on members that have the state where the balance permits."""
    loads = _Loads(members, targets)
    processes = {
        task: {members[member_id].process_id}
        for member_id, assigned in targets.items()
        for task in assigned
        if task.subtopology in stateful
    }

    def assign_standby(member_id: str, task: Task) -> Claim:
        processes[task].add(members[member_id].process_id)
        loads.add(member_id)
        return member_id, task

    replicas = []
    for member_id, task in claims:
        used = processes.get(task)
        if used and len(used) <= standbys and members[member_id].process_id not in used:
            replicas.append(assign_standby(member_id, task))
    for task, used in processes.items():
        while len(used) <= standbys:
            replicas.append(assign_standby(loads.least_loaded(used), task))
    replicas.reverse()  # move the weakest claims first
    # Lowering the limit in steps takes replicas from the busiest members first, which avoids needless moves.
    limit = max(loads.counts.values())
    while True:
        has_moved = False
        for at, (member_id, task) in enumerate(replicas):
            if loads.counts[member_id] > limit:
                others = processes[task] - {members[member_id].process_id}
                receiver = loads.least_loaded(others)
                if loads.counts[member_id] - loads.counts[receiver] > 1:
                    processes[task], has_moved = others, True
                    loads.add(member_id, -1)
                    replicas[at] = assign_standby(receiver, task)
        balanced = min(loads.counts.values()) + 1
        if limit <= balanced and not has_moved:
            break
        limit = (limit + balanced) // 2
    for member_id, task in replicas:
        targets[member_id].append(Task(Role.STANDBY, task.subtopology, task.partition))
