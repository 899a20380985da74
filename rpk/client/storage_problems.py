"""Descriptions and suggested fixes for the tiered storage and Iceberg problems that a cluster reports."""

from typing import TYPE_CHECKING, NamedTuple

from engine.config.storage_providers import PROVIDERS, S3
from rpk.out.errors import RpkError
from rpk.out.sizes import human_size
from rpk.out.wording import counted, listed, plural

if TYPE_CHECKING:
    from rpk.client.admin import AdminClient, Json

NAMED_MAX = 5
"""The maximum number of partitions named in a message."""
_SET = "rpk cluster config set"
_FAULTS = {
    "settings": ("the tiered storage configuration is invalid", "correct the listed properties with " + _SET),
    "folder": (
        "the bucket directory is not usable",
        "on that host, mount the directory and make it writable by the broker's user",
    ),
    "keys": (
        "the {bucket} rejected the credentials",
        f"set {{keys}} with {_SET}; the credentials need permission to read, write, list and delete objects",
    ),
    "region": ("the bucket is in another region", f"{_SET} cloud_storage_region REGION"),
    "bucket": (
        "the {bucket} does not exist",
        f"create the {{bucket}}, or run {_SET} {{bucket_property}} NAME",
    ),
    "clock": (
        "the {bucket} rejects requests because of the broker's clock skew",
        "on that host: timedatectl set-ntp true",
    ),
    "throttled": (
        "the {bucket} is limiting the rate of requests",
        "brokers retry; if it lasts, lower cloud_storage_max_connections or raise the store's limits",
    ),
    "unreachable": (
        "the {bucket} cannot be reached",
        "check {endpoint} (rpk cluster config get), and the firewall and DNS of that host",
    ),
}
"""Problem kind → description and fix, as templates for the provider's terms and properties."""


class StorageProblem(NamedTuple):
    """An object storage problem, described for the user."""

    finding: str
    evidence: str
    fix: str
    is_fatal: bool
    """Whether uploads or reads fail."""

    def __str__(self) -> str:
        return f"{self.finding}: {self.evidence}" if self.evidence else self.finding


def storage_problems(client: AdminClient) -> list[Json]:
    """Return the cluster's current object storage problems; empty if it does not report them."""
    try:
        response = client.storage.problems()
    except RpkError as error:
        if error.name == "TIMED_OUT":
            unchecked = {"kind": "unchecked", "nodes": [], "partitions": [], "waiting_bytes": 0}
            return [{**unchecked, "reason": error.message}]
        # The route is missing, or requires credentials that the health overview does not.
        client.debug(f"object storage: {error.message}")
        return []
    return list((response or {}).get("problems") or ())


def concerns(problem: Json, topic: str) -> bool:
    """Return whether a problem affects this topic, or all topics."""
    named = problem["partitions"]
    return not named or any(name.partition("/")[0] == topic for name in named)


def describe_problem(problem: Json) -> StorageProblem:
    """Describe a problem from `storage_problems` and suggest a fix."""
    kind, reason = problem["kind"], problem["reason"]
    at = _brokers(problem["nodes"])
    waiting = human_size(problem["waiting_bytes"])
    if kind == "unchecked":
        finding = "tiered storage and Iceberg tables could not be checked"
        return StorageProblem(finding, reason, "increase --timeout", is_fatal=False)
    if kind == "waiting":
        count = len(problem["partitions"])
        since = f" for up to {problem['waiting_s'] // 60} min" if problem["waiting_s"] >= 60 else ""
        return StorageProblem(
            f"{waiting} in {counted(count, 'partition')} pending upload{since}",
            f"{_named(problem['partitions'])}{f': {reason}' if reason else ''}",
            "the data stays on the brokers' disks until uploads succeed"
            if reason
            else "producers write faster than the brokers upload: check the network and cloud_storage_max_connections",
            bool(reason),
        )
    if kind == "missing_manifest":
        return StorageProblem(
            "partition manifests are missing from the bucket",
            _named(problem["partitions"]),
            "uploads of these partitions have stopped and their tiered records are unreadable: copy the objects back into the bucket, "
            "or set cloud_storage_bucket to the bucket that has them; if they are permanently lost, run rpk cluster storage reset-archive --dry-run",
            is_fatal=True,
        )
    if kind == "taken_over":
        return StorageProblem(
            f"another cluster has taken over the topic {problem['partitions'][0].rpartition('/')[0]}",
            reason,
            f"this cluster no longer uploads or deletes the topic's objects, and new records stay on disk ({waiting} so far): delete the "
            "topic in the cluster that should not own it; if the other cluster no longer exists, run rpk cluster storage reclaim TOPIC",
            is_fatal=True,
        )
    if kind == "other_folder":
        return StorageProblem(
            f"{at} see{'' if len(problem['nodes']) > 1 else 's'} a different directory as the bucket",
            reason,
            "mount the same shared directory at that path on every host, or use a bucket that all hosts can reach",
            is_fatal=True,
        )
    if kind == "tables":
        return StorageProblem(
            f"{waiting} kept past retention because the records are not yet in Iceberg tables",
            _named(problem["partitions"]),
            "check the log of the leader of partition 0 for the cause; retention resumes when a table has had no writes "
            "for a week",
            is_fatal=False,
        )
    if kind == "failed_table":
        return StorageProblem(
            f"topic {_named(problem['partitions'])} is not being written to its Iceberg table",
            reason,
            "fix the cause; the table then receives all records that the topic still retains",
            is_fatal=True,
        )
    if kind == "no_conditional_writes":
        topics = problem["partitions"]
        return StorageProblem(
            f"Iceberg tables cannot be written{f' for {_named(topics)}' if topics else ''}",
            f"{reason}, so a commit could overwrite another writer's",
            "use a REST catalog (iceberg_catalog_type=rest and iceberg_rest_catalog_endpoint), or a store with conditional "
            "writes; tiered storage does not need them",
            is_fatal=bool(topics),
        )
    if kind == "off":
        return StorageProblem(
            f"tiered records of {_named(problem['partitions'])} are unavailable because tiered storage is disabled",
            "",
            f"these records exist only in the bucket, so consumers wait at them; run {_SET} cloud_storage_enabled true, "
            "or delete them with rpk topic trim-prefix",
            is_fatal=True,
        )
    if kind == "unreadable":
        return StorageProblem(
            f"records of {_named(problem['partitions'])} cannot be read from the bucket",
            reason,
            "consumers are blocked at these records. If the cause has ended, the next read clears this. "
            "Otherwise restore the object from a backup or an earlier version; if it is lost, move consumers "
            "past it (rpk group seek) or delete the records up to its end (rpk topic trim-prefix); "
            "neither works during a download: see the finding about that download in rpk doctor",
            is_fatal=True,
        )
    if kind == "misfits":
        records, table = problem["records"], problem["table"]
        outcome = f"the records are in the table {table}" if table else "the records were dropped"
        return StorageProblem(
            f"{counted(records, 'record')} of topic {_named(problem['partitions'])} did not match the schema of its Iceberg table",
            f"most recent: {reason}",
            f"{outcome}; fix the producer or the schema",
            is_fatal=False,
        )
    if kind == "full_disk":
        return StorageProblem(
            f"the disk of {at} is full because uploads are failing",
            f"{waiting} pending upload",
            "fix the uploads; disk space is then freed automatically",
            is_fatal=True,
        )
    provider = PROVIDERS.get(problem.get("provider"), S3)  # earlier releases do not name it
    action, fix = (
        each.format(
            kind=kind,
            bucket=provider.bucket_term,
            bucket_property=provider.bucket_property,
            keys=" and ".join(provider.key_properties),
            endpoint=", ".join(provider.endpoint_properties),
        )
        for each in _FAULTS.get(
            kind, ("unrecognized tiered storage problem ({kind})", "upgrade rpk for details")
        )
    )
    evidence = f"{reason}; {waiting} pending upload" if problem["waiting_bytes"] else reason
    return StorageProblem(f"{at}: {action}", evidence, fix, is_fatal=kind != "throttled")


def _brokers(nodes: list[int]) -> str:
    return f"{plural(len(nodes), 'broker')} {', '.join(map(str, nodes))}"


def _named(partitions: list[str]) -> str:
    return listed(partitions, NAMED_MAX)
