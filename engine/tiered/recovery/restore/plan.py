"""Plans a restore by comparing the lost cluster's state with this cluster's. Pure, except for new topic IDs."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from uuid import uuid4

from engine.controller.tables.acls import AclAdded
from engine.controller.tables.group_configs import GroupConfigsSet
from engine.controller.tables.quotas import QuotaSet
from engine.controller.tables.restore import (
    ACL,
    CONFLICT,
    FAILED,
    GROUP,
    GROUP_CONFIG,
    KEPT,
    PENDING,
    QUOTA,
    RESTORED,
    ROLE,
    SHARE_GROUP,
    SKIPPED,
    TOPIC,
    TRANSFORM,
    RestoreItem,
)
from engine.controller.tables.roles import RoleChanged
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import TopicMetadata
from engine.controller.tables.transforms import TransformSet
from engine.model.topic_name import INTERNAL_TOPICS, RESTORED_TOPICS, SCHEMAS, STATE_TOPICS, TRANSFORM_CODE
from engine.security.acls import (
    REGISTRY_RESOURCES,
    Acl,
    Operation,
    Pattern,
    Permission,
    RegistryResource,
    Resource,
)
from engine.tiered.gaps import gaps_detail
from engine.tiered.recovery.metadata_backup import GroupOffset, latest_offsets
from engine.tiered.recovery.restore.plan_access import property_items, user_items
from engine.tiered.recovery.restore.plan_topics import LostTopic, lost_topics
from engine.tiered.recovery.restore.source import Source
from engine.tiered.recovery.restore.specs import Position, TopicSpec, positions_spec, records_spec
from engine.transforms.code_store import CHUNK_BYTES_MAX

NO_CODE = "its code was not uploaded to the bucket: deploy it again"

LostTopics = Mapping[str, LostTopic]


def make_plan(source: Source, target: ClusterState, operator: str | None) -> list[RestoreItem]:
    """Plan a restore for the user `operator`, skipping what an earlier plan from this source has restored."""
    backup_state, topics = source.backup_state, lost_topics(source, target.features.cluster_uuid)
    is_repeated = target.restore.plan is not None and target.restore.plan.source == source.cluster
    earlier = target.restore.items if is_repeated else {}
    planned = [
        *user_items(backup_state, target, operator),
        *_setting_items(backup_state, target),
        *property_items(backup_state, target, operator),
        # Restore the schemas first: consumers of the other topics need them.
        *(
            _topic_item(topic, target, earlier.get((TOPIC, topic.name)))
            for topic in sorted(
                topics.values(), key=lambda lost: (lost.name not in RESTORED_TOPICS, lost.name)
            )
        ),
        *_group_items(source, topics),
        *_transform_items(backup_state, topics, target, is_repeated=is_repeated),
    ]
    plan = {item.key: replace(item, as_of_ms=item.as_of_ms or source.copied_ms) for item in planned}
    plan |= {key: item for key, item in earlier.items() if item.state in {RESTORED, KEPT}}
    if not is_repeated:
        for name in sorted(target.topics.by_name.keys() - INTERNAL_TOPICS - STATE_TOPICS.keys()):
            if (TOPIC, name) not in plan or plan[TOPIC, name].state not in {PENDING, CONFLICT}:
                detail = "exists in this cluster, and a restore requires a cluster without topics: rpk topic delete"
                plan[TOPIC, name] = RestoreItem(kind=TOPIC, name=name, state=CONFLICT, detail=detail)
    return list(plan.values())


def dry_run_items(items: Iterable[RestoreItem]) -> list[RestoreItem]:
    """Return the plan as a dry run shows it: a topic without all its records, or a transform without its code, has failed."""
    shown = []
    for item in items:
        failure = item.kind == TOPIC and item.state == PENDING and TopicSpec.decode(item.spec).failure
        if item.kind == TRANSFORM and item.state == PENDING:
            failure = item.detail
        shown.append(item.ended(FAILED, failure) if failure else item)
    return shown


def _setting_items(backup_state: ClusterState, target: ClusterState) -> Iterator[RestoreItem]:
    """Yield the items for roles, ACLs, quotas and group configs."""
    for role, members in backup_state.roles.members.items():
        record = RoleChanged(role=role, added=tuple(sorted(members)))
        item = RestoreItem(kind=ROLE, name=role, spec=records_spec([record]))
        # Extra members would gain the permissions that the lost cluster gave the role.
        other_members = target.roles.members.get(role, frozenset()) - members
        detail = "has different members in this cluster: rpk security role delete"
        yield item.ended(CONFLICT, detail) if other_members else item
    for added in backup_state.acls.snapshot():
        if isinstance(added, AclAdded):
            yield RestoreItem(kind=ACL, name=_acl_name(added.acl), spec=records_spec([added]))
    for entity, limits in backup_state.quotas.index.limits.items():
        name = ",".join(f"{kind}={'<default>' if value is None else repr(value)}" for kind, value in entity)
        records = [QuotaSet(entity=entity, limit=limit, value=value) for limit, value in limits.items()]
        item = RestoreItem(kind=QUOTA, name=name, spec=records_spec(records))
        differs = _differs(limits, target.quotas.index.limits.get(entity, {}))
        yield (
            item.ended(CONFLICT, "has different limits in this cluster: rpk cluster quotas alter")
            if differs
            else item
        )
    for group, configs in backup_state.group_configs.by_group.items():
        spec = records_spec([GroupConfigsSet(group_id=group, configs=configs)])
        item = RestoreItem(kind=GROUP_CONFIG, name=group, spec=spec)
        differs = _differs(configs, target.group_configs.by_group.get(group, {}))
        yield item.ended(CONFLICT, "has different configs in this cluster: delete them") if differs else item


def _differs(restored: Mapping[str, object], existing: Mapping[str, object]) -> bool:
    return any(existing.get(name, value) != value for name, value in restored.items())


def _acl_name(acl: Acl) -> str:
    kind = RegistryResource if acl.resource_type in REGISTRY_RESOURCES else Resource
    return (
        f"{Permission(acl.permission).name} {acl.principal!r} from {acl.host} {Operation(acl.operation).name} "
        f"{kind(acl.resource_type).name} {Pattern(acl.pattern).name} {acl.resource_name!r}"
    )


def _topic_item(lost: LostTopic, target: ClusterState, earlier: RestoreItem | None) -> RestoreItem:
    item = RestoreItem(kind=TOPIC, name=lost.name, detail=lost.note, as_of_ms=lost.as_of_ms)
    existing = target.topics.by_name.get(lost.name)
    if lost.spec is None:
        return item.ended(FAILED if lost.is_corrupt else SKIPPED)
    if lost.name == SCHEMAS and not lost.end_offset(0):
        if existing is not None and earlier is not None:
            return item.ended(KEPT, "the schemas were not in the bucket, and were registered again")
        return item.ended(FAILED, "the bucket has no schemas: register them again with their former ids")
    if existing is None and lost.lost_manifest:
        # Do not create the topic: new records would reuse those offsets, and restoring the manifest would no
        # longer help.
        hint = "restore the manifest, or accept the loss: rpk topic create -c redpanda.remote.recovery=true"
        return item.ended(FAILED, f"{lost.lost_manifest}; {hint}")
    if lost.name in RESTORED_TOPICS and not lost.end_offset(0):
        return item.ended(SKIPPED, "the bucket has none of its records")
    if existing is None:
        return replace(item, topic_id=uuid4(), spec=_topic_spec(lost, lost.spec, None))
    if (earlier is not None and earlier.topic_id == existing.topic_id) or (
        existing.origin is not None and existing.origin == lost.spec.origin
    ):
        return replace(item, topic_id=existing.topic_id, spec=_topic_spec(lost, lost.spec, existing))
    if lost.name == SCHEMAS:
        return item.ended(
            CONFLICT,
            "schemas were registered in this cluster with ids that restored records use: "
            "stop the clients and restore into a new cluster",
        )
    if lost.name in RESTORED_TOPICS:
        return item.ended(CONFLICT, "transforms were deployed in this cluster: restore into a new cluster")
    return item.ended(CONFLICT, "exists in this cluster: stop the clients, then rpk topic delete")


def _topic_spec(lost: LostTopic, spec: TopicSpec, existing: TopicMetadata | None) -> str:
    """Encode a topic's spec with any gaps. Gaps since trimmed from `existing`, an earlier run's topic, are ignored."""
    starts = {
        partition.index: partition.archive.start_offset
        for partition in (existing.partitions if existing else ())
        if partition.archive
    }
    gaps = [gap for gap in lost.gaps if gap.next_offset > starts.get(gap.partition, 0)]
    if gaps:
        can_trim = "compact" not in spec.configs.get("cleanup.policy", "")
        spec = spec._replace(failure=gaps_detail(gaps, can_trim=can_trim))
    return spec.encode()


def _group_items(source: Source, topics: LostTopics) -> Iterator[RestoreItem]:
    offsets: list[GroupOffset] = []
    shares: dict[str, list[Position]] = {}
    as_of_ms: dict[str, int] = {}
    backup_topic_ids = {
        name: topic.topic_id.hex for name, topic in source.backup_state.topics.by_name.items()
    }
    for written_ms, backup in source.positions:
        ids = backup_topic_ids if backup.coordinated is None else backup.topic_ids
        counts = {
            name: topic.spec.partitions
            for name, topic in topics.items()
            if topic.spec is not None and ids.get(name) == topic.topic_id.hex
        }
        counts |= {name: 1 << 31 for name, topic in topics.items() if topic.is_corrupt}
        offsets += [commit for commit in backup.offsets if commit.partition < counts.get(commit.topic, 0)]
        for share in backup.shares:
            if share.partition < counts.get(share.topic, 0):
                shares.setdefault(share.group, []).append(Position(*share[1:]))
        for group in {commit.group for commit in backup.offsets} | {
            share_offset.group for share_offset in backup.shares
        }:
            as_of_ms[group] = max(as_of_ms.get(group, 0), written_ms)
    groups = {
        group: [
            Position(commit.topic, commit.partition, commit.offset, commit.metadata) for commit in commits
        ]
        for group, commits in latest_offsets(offsets).items()
        if group not in shares
    }
    for kind, by_group in ((GROUP, groups), (SHARE_GROUP, shares)):
        for group, positions in sorted(by_group.items()):
            ahead = sum(
                commit.offset > topics[commit.topic].end_offset(commit.partition) for commit in positions
            )
            yield RestoreItem(
                kind=kind,
                name=group,
                detail=offsets_detail(len(positions), ahead),
                as_of_ms=as_of_ms[group],
                spec=positions_spec(positions),
            )


def offsets_detail(count: int, ahead: int) -> str:
    """Describe for operators how many offsets are restored, and how many of them were moved back."""
    moved = f", {ahead} moved back to the end of the restored log" if ahead else ""
    return f"{count} offset{'' if count == 1 else 's'}{moved}"


def _transform_items(
    backup_state: ClusterState, topics: LostTopics, target: ClusterState, *, is_repeated: bool
) -> Iterator[RestoreItem]:
    code_end = topics[TRANSFORM_CODE].end_offset(0) if TRANSFORM_CODE in topics else 0
    for name, transform in backup_state.transforms.by_name.items():
        item = RestoreItem(kind=TRANSFORM, name=name, spec=records_spec([TransformSet(transform=transform)]))
        existing = target.transforms.by_name.get(name)
        deleted = [
            topic
            for topic in (transform.input_topic, *transform.written_topics)
            if not _has_survived(topic, backup_state, topics)
        ]
        if deleted:  # a topic cannot be deleted while a transform uses it
            yield item.ended(SKIPPED, f"deleted along with its topic {deleted[0]}")
        elif existing is not None and (
            existing.transform_id != transform.transform_id
            or (transform.on_write and existing.code != transform.code)
        ):
            if is_repeated:
                yield item.ended(KEPT, "deployed again in this cluster")
            else:
                yield item.ended(CONFLICT, "exists in this cluster: restore into a new cluster")
        elif transform.code.offset + -(-transform.code.size // CHUNK_BYTES_MAX) <= code_end:
            yield item
        elif transform.on_write:
            # It is deployed anyway, to keep originals out of its topic. The detail becomes its failure.
            yield replace(item, detail=f"{NO_CODE}; until then {transform.input_topic} rejects writes")
        else:
            yield item.ended(FAILED, NO_CODE)


def _has_survived(name: str, backup_state: ClusterState, topics: LostTopics) -> bool:
    lost, backed_up = topics.get(name), backup_state.topics.by_name.get(name)
    if lost is None or backed_up is None:
        return True  # an internal topic that each cluster creates itself
    return lost.topic_id == backed_up.topic_id and (lost.spec is not None or lost.is_corrupt)
