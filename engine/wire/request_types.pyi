# Generated from message_schemas.py by tools/request_types.py. Do not edit.
# These types exist only for type checkers: at run time, every decoded structure is a `Message`.
# fmt: off
from uuid import UUID

from engine.model.ids import TopicId

class ProduceRequest:
    transactional_id: str | None
    acks: int
    timeout_ms: int
    class TopicData:
        name: str
        topic_id: TopicId | None
        class PartitionData:
            index: int
            records: bytes | None
        partition_data: tuple[PartitionData, ...]
    topic_data: tuple[TopicData, ...]

class FetchRequest:
    cluster_id: str | None
    replica_id: int
    class ReplicaState:
        replica_id: int
        replica_epoch: int
    replica_state: ReplicaState | None
    max_wait_ms: int
    min_bytes: int
    max_bytes: int
    isolation_level: int
    session_id: int
    session_epoch: int
    class Topics:
        topic: str
        topic_id: TopicId | None
        class Partitions:
            partition: int
            current_leader_epoch: int
            fetch_offset: int
            last_fetched_epoch: int
            log_start_offset: int
            partition_max_bytes: int
            replica_directory_id: UUID | None
            high_watermark: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]
    class ForgottenTopicsData:
        topic: str
        topic_id: TopicId | None
        partitions: tuple[int, ...]
    forgotten_topics_data: tuple[ForgottenTopicsData, ...]
    rack_id: str

class ListOffsetsRequest:
    replica_id: int
    isolation_level: int
    class Topics:
        name: str
        class Partitions:
            partition_index: int
            current_leader_epoch: int
            timestamp: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]
    timeout_ms: int

class MetadataRequest:
    class Topics:
        topic_id: TopicId | None
        name: str | None
    topics: tuple[Topics, ...] | None
    allow_auto_topic_creation: bool
    include_cluster_authorized_operations: bool
    include_topic_authorized_operations: bool

class OffsetCommitRequest:
    group_id: str
    generation_id_or_member_epoch: int
    member_id: str
    retention_time_ms: int
    group_instance_id: str | None
    class Topics:
        name: str
        topic_id: TopicId | None
        class Partitions:
            partition_index: int
            committed_offset: int
            committed_leader_epoch: int
            committed_metadata: str | None
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class OffsetFetchRequest:
    group_id: str
    class Topics:
        name: str
        partition_indexes: tuple[int, ...]
    topics: tuple[Topics, ...] | None
    class Groups:
        group_id: str
        member_id: str | None
        member_epoch: int
        class Topics:
            name: str
            topic_id: TopicId | None
            partition_indexes: tuple[int, ...]
        topics: tuple[Topics, ...] | None
    groups: tuple[Groups, ...]
    require_stable: bool

class FindCoordinatorRequest:
    key: str
    key_type: int
    coordinator_keys: tuple[str, ...]

class JoinGroupRequest:
    group_id: str
    session_timeout_ms: int
    rebalance_timeout_ms: int
    member_id: str
    group_instance_id: str | None
    protocol_type: str
    class Protocols:
        name: str
        metadata: bytes
    protocols: tuple[Protocols, ...]
    reason: str | None

class HeartbeatRequest:
    group_id: str
    generation_id: int
    member_id: str
    group_instance_id: str | None

class LeaveGroupRequest:
    group_id: str
    member_id: str
    class Members:
        member_id: str
        group_instance_id: str | None
        reason: str | None
    members: tuple[Members, ...]

class SyncGroupRequest:
    group_id: str
    generation_id: int
    member_id: str
    group_instance_id: str | None
    protocol_type: str | None
    protocol_name: str | None
    class Assignments:
        member_id: str
        assignment: bytes
    assignments: tuple[Assignments, ...]

class DescribeGroupsRequest:
    groups: tuple[str, ...]
    include_authorized_operations: bool

class ListGroupsRequest:
    states_filter: tuple[str, ...]
    types_filter: tuple[str, ...]

class SaslHandshakeRequest:
    mechanism: str

class ApiVersionsRequest:
    client_software_name: str
    client_software_version: str
    cluster_id: str | None
    node_id: int

class CreateTopicsRequest:
    class Topics:
        name: str
        num_partitions: int
        replication_factor: int
        class Assignments:
            partition_index: int
            broker_ids: tuple[int, ...]
        assignments: tuple[Assignments, ...]
        class Configs:
            name: str
            value: str | None
        configs: tuple[Configs, ...]
    topics: tuple[Topics, ...]
    timeout_ms: int
    validate_only: bool

class DeleteTopicsRequest:
    topic_names: tuple[str, ...]
    class Topics:
        name: str | None
        topic_id: TopicId | None
    topics: tuple[Topics, ...]
    timeout_ms: int

class DeleteRecordsRequest:
    class Topics:
        name: str
        class Partitions:
            partition_index: int
            offset: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]
    timeout_ms: int

class InitProducerIdRequest:
    transactional_id: str | None
    transaction_timeout_ms: int
    producer_id: int
    producer_epoch: int
    enable2_pc: bool
    keep_prepared_txn: bool

class OffsetForLeaderEpochRequest:
    replica_id: int
    class Topics:
        topic: str
        class Partitions:
            partition: int
            current_leader_epoch: int
            leader_epoch: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class AddPartitionsToTxnRequest:
    v3_and_below_transactional_id: str
    v3_and_below_producer_id: int
    v3_and_below_producer_epoch: int
    class V3AndBelowTopics:
        name: str
        partitions: tuple[int, ...]
    v3_and_below_topics: tuple[V3AndBelowTopics, ...]
    class Transactions:
        transactional_id: str
        producer_id: int
        producer_epoch: int
        verify_only: bool
        class Topics:
            name: str
            partitions: tuple[int, ...]
        topics: tuple[Topics, ...]
    transactions: tuple[Transactions, ...]

class AddOffsetsToTxnRequest:
    transactional_id: str
    producer_id: int
    producer_epoch: int
    group_id: str

class EndTxnRequest:
    transactional_id: str
    producer_id: int
    producer_epoch: int
    committed: bool

class WriteTxnMarkersRequest:
    class Markers:
        producer_id: int
        producer_epoch: int
        transaction_result: bool
        class Topics:
            name: str
            partition_indexes: tuple[int, ...]
        topics: tuple[Topics, ...]
        coordinator_epoch: int
        transaction_version: int
    markers: tuple[Markers, ...]

class TxnOffsetCommitRequest:
    transactional_id: str
    group_id: str
    producer_id: int
    producer_epoch: int
    generation_id_or_member_epoch: int
    member_id: str
    group_instance_id: str | None
    class Topics:
        name: str
        topic_id: TopicId | None
        class Partitions:
            partition_index: int
            committed_offset: int
            committed_leader_epoch: int
            committed_metadata: str | None
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class DescribeAclsRequest:
    resource_type_filter: int
    resource_name_filter: str | None
    pattern_type_filter: int
    principal_filter: str | None
    host_filter: str | None
    operation: int
    permission_type: int

class CreateAclsRequest:
    class Creations:
        resource_type: int
        resource_name: str
        resource_pattern_type: int
        principal: str
        host: str
        operation: int
        permission_type: int
    creations: tuple[Creations, ...]

class DeleteAclsRequest:
    class Filters:
        resource_type_filter: int
        resource_name_filter: str | None
        pattern_type_filter: int
        principal_filter: str | None
        host_filter: str | None
        operation: int
        permission_type: int
    filters: tuple[Filters, ...]

class DescribeConfigsRequest:
    class Resources:
        resource_type: int
        resource_name: str
        configuration_keys: tuple[str, ...] | None
    resources: tuple[Resources, ...]
    include_synonyms: bool
    include_documentation: bool

class AlterConfigsRequest:
    class Resources:
        resource_type: int
        resource_name: str
        class Configs:
            name: str
            value: str | None
        configs: tuple[Configs, ...]
    resources: tuple[Resources, ...]
    validate_only: bool

class AlterReplicaLogDirsRequest:
    class Dirs:
        path: str
        class Topics:
            name: str
            partitions: tuple[int, ...]
        topics: tuple[Topics, ...]
    dirs: tuple[Dirs, ...]

class DescribeLogDirsRequest:
    class Topics:
        topic: str
        partitions: tuple[int, ...]
    topics: tuple[Topics, ...] | None

class SaslAuthenticateRequest:
    auth_bytes: bytes

class CreatePartitionsRequest:
    class Topics:
        name: str
        count: int
        class Assignments:
            broker_ids: tuple[int, ...]
        assignments: tuple[Assignments, ...] | None
    topics: tuple[Topics, ...]
    timeout_ms: int
    validate_only: bool

class DeleteGroupsRequest:
    groups_names: tuple[str, ...]

class ElectLeadersRequest:
    election_type: int
    class TopicPartitions:
        topic: str
        partitions: tuple[int, ...]
    topic_partitions: tuple[TopicPartitions, ...] | None
    timeout_ms: int

class IncrementalAlterConfigsRequest:
    class Resources:
        resource_type: int
        resource_name: str
        class Configs:
            name: str
            config_operation: int
            value: str | None
        configs: tuple[Configs, ...]
    resources: tuple[Resources, ...]
    validate_only: bool

class AlterPartitionReassignmentsRequest:
    timeout_ms: int
    allow_replication_factor_change: bool
    class Topics:
        name: str
        class Partitions:
            partition_index: int
            replicas: tuple[int, ...] | None
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class ListPartitionReassignmentsRequest:
    timeout_ms: int
    class Topics:
        name: str
        partition_indexes: tuple[int, ...]
    topics: tuple[Topics, ...] | None

class OffsetDeleteRequest:
    group_id: str
    class Topics:
        name: str
        class Partitions:
            partition_index: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class DescribeClientQuotasRequest:
    class Components:
        entity_type: str
        match_type: int
        match: str | None
    components: tuple[Components, ...]
    strict: bool

class AlterClientQuotasRequest:
    class Entries:
        class Entity:
            entity_type: str
            entity_name: str | None
        entity: tuple[Entity, ...]
        class Ops:
            key: str
            value: float
            remove: bool
        ops: tuple[Ops, ...]
    entries: tuple[Entries, ...]
    validate_only: bool

class DescribeUserScramCredentialsRequest:
    class Users:
        name: str
    users: tuple[Users, ...] | None

class AlterUserScramCredentialsRequest:
    class Deletions:
        name: str
        mechanism: int
    deletions: tuple[Deletions, ...]
    class Upsertions:
        name: str
        mechanism: int
        iterations: int
        salt: bytes
        salted_password: bytes
    upsertions: tuple[Upsertions, ...]

class DescribeQuorumRequest:
    class Topics:
        topic_name: str
        class Partitions:
            partition_index: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class UpdateFeaturesRequest:
    timeout_ms: int
    class FeatureUpdates:
        feature: str
        max_version_level: int
        allow_downgrade: bool
        upgrade_type: int
    feature_updates: tuple[FeatureUpdates, ...]
    validate_only: bool

class DescribeClusterRequest:
    include_cluster_authorized_operations: bool
    endpoint_type: int
    include_fenced_brokers: bool

class DescribeProducersRequest:
    class Topics:
        name: str
        partition_indexes: tuple[int, ...]
    topics: tuple[Topics, ...]

class DescribeTransactionsRequest:
    transactional_ids: tuple[str, ...]

class ListTransactionsRequest:
    state_filters: tuple[str, ...]
    producer_id_filters: tuple[int, ...]
    duration_filter: int
    transactional_id_pattern: str | None

class ConsumerGroupHeartbeatRequest:
    group_id: str
    member_id: str
    member_epoch: int
    instance_id: str | None
    rack_id: str | None
    rebalance_timeout_ms: int
    subscribed_topic_names: tuple[str, ...] | None
    subscribed_topic_regex: str | None
    server_assignor: str | None
    class TopicPartitions:
        topic_id: TopicId | None
        partitions: tuple[int, ...]
    topic_partitions: tuple[TopicPartitions, ...] | None

class ConsumerGroupDescribeRequest:
    group_ids: tuple[str, ...]
    include_authorized_operations: bool

class ListConfigResourcesRequest:
    resource_types: tuple[int, ...]

class DescribeTopicPartitionsRequest:
    class Topics:
        name: str
    topics: tuple[Topics, ...]
    response_partition_limit: int
    class Cursor:
        topic_name: str
        partition_index: int
    cursor: Cursor | None

class ShareGroupHeartbeatRequest:
    group_id: str
    member_id: str
    member_epoch: int
    rack_id: str | None
    subscribed_topic_names: tuple[str, ...] | None

class ShareGroupDescribeRequest:
    group_ids: tuple[str, ...]
    include_authorized_operations: bool

class ShareFetchRequest:
    group_id: str | None
    member_id: str | None
    share_session_epoch: int
    max_wait_ms: int
    min_bytes: int
    max_bytes: int
    max_records: int
    batch_size: int
    share_acquire_mode: int
    is_renew_ack: bool
    class Topics:
        topic_id: TopicId | None
        class Partitions:
            partition_index: int
            class AcknowledgementBatches:
                first_offset: int
                last_offset: int
                acknowledge_types: tuple[int, ...]
            acknowledgement_batches: tuple[AcknowledgementBatches, ...]
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]
    class ForgottenTopicsData:
        topic_id: TopicId | None
        partitions: tuple[int, ...]
    forgotten_topics_data: tuple[ForgottenTopicsData, ...]

class ShareAcknowledgeRequest:
    group_id: str | None
    member_id: str | None
    share_session_epoch: int
    is_renew_ack: bool
    class Topics:
        topic_id: TopicId | None
        class Partitions:
            partition_index: int
            class AcknowledgementBatches:
                first_offset: int
                last_offset: int
                acknowledge_types: tuple[int, ...]
            acknowledgement_batches: tuple[AcknowledgementBatches, ...]
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class StreamsGroupHeartbeatRequest:
    group_id: str
    member_id: str
    member_epoch: int
    endpoint_information_epoch: int
    instance_id: str | None
    rack_id: str | None
    rebalance_timeout_ms: int
    class Topology:
        epoch: int
        class Subtopologies:
            subtopology_id: str
            source_topics: tuple[str, ...]
            source_topic_regex: tuple[str, ...]
            class StateChangelogTopics:
                name: str
                partitions: int
                replication_factor: int
                class TopicConfigs:
                    key: str
                    value: str
                topic_configs: tuple[TopicConfigs, ...]
            state_changelog_topics: tuple[StateChangelogTopics, ...]
            repartition_sink_topics: tuple[str, ...]
            class RepartitionSourceTopics:
                name: str
                partitions: int
                replication_factor: int
                class TopicConfigs:
                    key: str
                    value: str
                topic_configs: tuple[TopicConfigs, ...]
            repartition_source_topics: tuple[RepartitionSourceTopics, ...]
            class CopartitionGroups:
                source_topics: tuple[int, ...]
                source_topic_regex: tuple[int, ...]
                repartition_source_topics: tuple[int, ...]
            copartition_groups: tuple[CopartitionGroups, ...]
        subtopologies: tuple[Subtopologies, ...]
    topology: Topology | None
    class ActiveTasks:
        subtopology_id: str
        partitions: tuple[int, ...]
    active_tasks: tuple[ActiveTasks, ...] | None
    class StandbyTasks:
        subtopology_id: str
        partitions: tuple[int, ...]
    standby_tasks: tuple[StandbyTasks, ...] | None
    class WarmupTasks:
        subtopology_id: str
        partitions: tuple[int, ...]
    warmup_tasks: tuple[WarmupTasks, ...] | None
    process_id: str | None
    class UserEndpoint:
        host: str
        port: int
    user_endpoint: UserEndpoint | None
    class ClientTags:
        key: str
        value: str
    client_tags: tuple[ClientTags, ...] | None
    class TaskOffsets:
        subtopology_id: str
        partition: int
        offset: int
    task_offsets: tuple[TaskOffsets, ...] | None
    class TaskEndOffsets:
        subtopology_id: str
        partition: int
        offset: int
    task_end_offsets: tuple[TaskEndOffsets, ...] | None
    shutdown_application: bool

class StreamsGroupDescribeRequest:
    group_ids: tuple[str, ...]
    include_authorized_operations: bool
    include_topology_description: bool

class DescribeShareGroupOffsetsRequest:
    class Groups:
        group_id: str
        class Topics:
            topic_name: str
            partitions: tuple[int, ...]
        topics: tuple[Topics, ...] | None
    groups: tuple[Groups, ...]

class AlterShareGroupOffsetsRequest:
    group_id: str
    class Topics:
        topic_name: str
        class Partitions:
            partition_index: int
            start_offset: int
        partitions: tuple[Partitions, ...]
    topics: tuple[Topics, ...]

class DeleteShareGroupOffsetsRequest:
    group_id: str
    class Topics:
        topic_name: str
    topics: tuple[Topics, ...]
