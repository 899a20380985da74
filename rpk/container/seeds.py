"""Seeds a local cluster from `--topic`, `--user` and a cluster file, using the planner of `rpk cluster
apply`.

It is more lenient than `apply`: it generates missing passwords, grants full access to a user without ACLs,
keeps existing passwords and replication factors, and only warns if a partition count would have to shrink.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.acls import Acl
from rpk.client.kafka.topics import NewTopic
from rpk.config.passwords import new_password
from rpk.config.topic_text import parse_topic
from rpk.container import node_file
from rpk.out.errors import RpkError, UsageError
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from rpk.config.run import Run
    from rpk.container.cluster import Cluster
    from rpk.declarative.source import Source
    from rpk.declarative.steps import Step

_NOUNS = {"properties": "property", "acls": "acl", "registry": "registry"}


class SeedChange(NamedTuple):
    """One change made by seeding. `password` is set for a user whose password was generated."""

    kind: str
    name: str
    change: str
    password: str = ""

    @property
    def sentence(self) -> str:
        """A one-line description of the change."""
        password = f", password {self.password}" if self.password else ""
        kind = "ACL" if self.kind == "acl" else self.kind.capitalize()
        return f"{kind} {self.name}: {self.change}{password}"


def topic(text: str) -> NewTopic:
    """Parse `NAME[:PARTITIONS[:REPLICAS]]`, or raise UsageError. The broker validates the name."""
    name, partitions, replicas = parse_topic(text)
    return NewTopic(name=name, partitions=partitions or -1, replicas=replicas or -1)


def desired_state(
    path: str,
    topics: Sequence[str],
    users: Sequence[str],
    environment: Mapping[str, str],
    warn: Callable[[str], None] = lambda _: None,
) -> Source | None:
    """Return the desired state from the file and the flags, or None if none was given.

    A user that no ACL or role mentions gets access to all topics and groups.
    """
    if not (path or topics or users):
        return None
    from rpk.config.typed_yaml import Document
    from rpk.declarative.inputs import Inputs
    from rpk.declarative.source import Source
    from rpk.declarative.state import Topic, User

    if "" in users:
        raise UsageError("the user name is empty", hint="for example --user app")
    source = (
        Source.from_path(path, environment, any_engine=False)
        if path
        else Source(Document("", ""), Inputs("", environment))
    )
    if source.deployment:
        warn(f"the deployment section of {path} has no effect on a local cluster")
    desired = source.desired
    # An export of another cluster is a natural seed for a local one.
    desired.cluster_id = ""
    flagged = [
        ("topics", name, Topic(partitions, replicas))
        for name, partitions, replicas in map(parse_topic, topics)
    ]
    for kind, name, value in (*flagged, *(("users", name, User()) for name in users)):
        if desired.of(kind).setdefault(name, value) != value:
            raise UsageError(f"{kind[:-1]} {name} is specified twice with different settings")
    principals = [f"User:{name}" for name in desired.users]
    named = {acl.principal or "" for acl in desired.acls}.union(*desired.roles.values())
    free = [principal for principal in principals if principal not in named]
    unknown = sorted(each for each in named.difference(principals) if not each.startswith("RedpandaRole:"))
    if free and unknown:  # a misspelled principal would otherwise silently give its user full access
        warn(
            f"{path}: no ACL mentions {', '.join(free)}, so access to all topics and groups is granted; the ACLs for "
            f"{', '.join(unknown)} match no user in the file"
        )
    for principal in free:
        for kind in ("topic", "group", "transactional_id"):
            desired.acls[Acl(kind, "*", "literal", principal, "*", "all", "allow")] = None
    return source


def check_replicas(source: Source | None, brokers: int) -> None:
    """Raise UsageError for a topic with more replicas than the cluster has brokers."""
    for name, each in source.desired.topics.items() if source else ():
        if (each.replicas or 0) > brokers:
            raise UsageError(
                f"topic {name} needs {each.replicas} replicas, but the local cluster has {counted(brokers, 'broker')}",
                hint=f"use fewer replicas, or start a new cluster with -n {each.replicas}",
            )


def defer_auto_creation(cluster: Cluster, source: Source | None) -> Cluster:
    """Return the new cluster, set up so that no producer creates a topic ahead of its on-write transform."""
    transforms = source.desired.transforms.values() if source else ()
    is_enabled = node_file.split(cluster.settings)[0].get(node_file.AUTO_CREATION) is not False
    return replace(
        cluster, defers_auto_creation=is_enabled and any(each.settings["on_write"] for each in transforms)
    )


def resume_auto_creation(run: Run, cluster: Cluster, source: Source | None) -> Cluster:
    """Undo `defer_auto_creation` once `source` has been applied, and return the saved cluster."""
    if source is None or not cluster.defers_auto_creation:
        return cluster
    from rpk.client import admin
    from rpk.cluster.config.properties import write_properties

    if node_file.AUTO_CREATION not in source.desired.properties:
        with admin.connect(run) as client:
            write_properties(client, {node_file.AUTO_CREATION: True}, [])
    cluster = replace(cluster, defers_auto_creation=False)
    cluster.save()
    return cluster


def apply_seeds(run: Run, source: Source, applied: list[SeedChange]) -> None:
    """Apply the desired state to the run's cluster, and append each change to the given list. Raises the
    first error.
    """
    from rpk.declarative.session import Session

    generated = _adapt(run, source)
    session = Session(run, source)
    session.require_safe()
    # Applications register later versions during development, which must not prevent a start.
    for step in [step for step in session.plan.steps if step.reports_only]:
        run.out.warning(f"subject {step.name} keeps its latest version, which is newer than the declared one")
        session.plan.steps.remove(step)
        source.desired.schemas[step.key] = source.desired.schemas[step.key]._replace(versions=())

    def on_result(step: Step, error: RpkError | None) -> None:
        if error is not None:
            errors.append(error)
            return
        password = generated.get(step.key, "") if step.kind == "users" else ""
        applied.extend(
            SeedChange(_NOUNS.get(step.kind, step.kind[:-1]), step.name, each, password)
            for each in _changes(step)
        )

    errors: list[RpkError] = []
    known = len(session.plan.notes)
    failure = session.apply(on_result).failure(len(session.plan.steps))
    for warning in (*session.plan.mistakes, *session.plan.notes[known:]):
        run.out.warning(warning)
    if failure is not None:
        raise errors[0] if errors else failure


def _adapt(run: Run, source: Source) -> dict[str, str]:
    """Remove the changes that seeding must not make from the desired state, and return the generated passwords."""
    from rpk.client.kafka.client import connect
    from rpk.client.users import Users
    from rpk.declarative.state import User

    desired = source.desired
    with connect(run) as client:
        existing = [each for each in client.metadata().topics if each.name in desired.topics]
    for each in existing:
        requested, partitions = desired.topics[each.name], len(each.partitions)
        if (requested.partitions or partitions) < partitions:
            run.out.warning(
                f"topic {each.name} keeps its {partitions} partitions: the partition count cannot be reduced"
            )
        if requested.replicas not in (None, each.replication_factor):
            run.out.warning(
                f"topic {each.name} keeps its {each.replication_factor} replica(s); to change that: "
                f"rpk topic alter-config {each.name} --set replication.factor={requested.replicas}"
            )
        desired.topics[each.name] = requested._replace(
            partitions=max(requested.partitions or 0, partitions), replicas=None
        )
    known = Users(run).names() if desired.users else []
    generated = {
        name: new_password()
        for name, user in desired.users.items()
        if name not in known and not user.password
    }
    for name, user in desired.users.items():
        desired.users[name] = (
            User() if name in known else user._replace(password=user.password or generated[name])
        )
    return generated


def _changes(step: Step) -> Iterator[str]:
    if step.action == "create":
        yield "created"
        return
    keys = [change.key for change in step.changes]
    if step.kind != "topics":
        yield f"changed: {', '.join(dict.fromkeys(keys))}"
        return
    if step.payload.partitions:
        yield f"has {step.payload.partitions} partitions now"
    if step.payload.configs:
        yield f"configs changed: {', '.join(step.payload.configs)}"
