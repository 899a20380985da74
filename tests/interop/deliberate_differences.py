"""Intentional differences between the responses of the bundled engine and Apache Kafka, as (label/path regex,
reason).
"""

DIFFERENCES: list[tuple[str, str]] = [
    # Topics
    (r"/configs/flush\.ms/", "applies only with write.caching; otherwise every write is flushed"),
    (r"/configs/segment\.(bytes|ms)/", "other defaults, listed in docs/clients.md"),
    (
        r"/configs/errors\.deadletterqueue\.group\.enable/",
        "the prefix dlq. is enough for a dead-letter topic",
    ),
    (
        r"/configs/min\.insync\.replicas/(config_source|synonyms)",
        "Apache Kafka stores its default as a dynamic config",
    ),
    (r"/configs/max\.message\.bytes/synonyms/0/name", "the synonym is the cluster property"),
    (r"only checked/topics/0/topic_id", "a topic that is not made has no id"),
    (r"METADATA 1[01] by ", "versions 10 and 11 have topic ids, and answer for them"),
    (r"METADATA 1[23] by neither/", "a topic that is not named is unknown; Apache Kafka fails on it (-1)"),
    (
        r"CREATE_PARTITIONS \d of groups/",
        "the offsets topic keeps its partitions: groups are placed by their number",
    ),
    # ACLs
    (r"(CREATE|DELETE|DESCRIBE)_ACLS \d+ ", "they can be made before they are in force"),
    # Produce
    (r"PRODUCE \d+ magic 3/", "a format of the future is an invalid record, not a corrupt one to send again"),
    (r"PRODUCE \d+ batch and a half/", "bytes behind the batch are refused rather than dropped in silence"),
    (r"PRODUCE \d+ cut( header)?/", "a batch cut short is corrupt"),
    (r"PRODUCE \d+ codec 7/", "Apache Kafka fails on it (-1)"),
    (
        r"PRODUCE \d+ transactional without id/",
        "the state of the transaction is wrong, not what the client may do",
    ),
    (
        r"PRODUCE \d+ base offset set/",
        "the broker sets the offset; what the client put there does not matter",
    ),
    (r"PRODUCE .*/log_start_offset", "not told with an error"),
    (r"PRODUCE \d+ too old/.*record_errors", "the error names the timestamp, not each record"),
    (
        r"PRODUCE \d+ sequence: .*/log_append_time_ms",
        "a repeated batch has the time it was appended with: none here",
    ),
    (r"PRODUCE \d+ sequence: epoch -1/.*error_code", "a producer without an epoch is no producer"),
    # Fetch and offsets
    (r"FETCH \d+ .*/aborted_transactions", "null says none, as an empty list does"),
    (
        r"FETCH \d+ isolation 7/",
        "what is not read committed is read uncommitted; Apache Kafka fails on it (-1)",
    ),
    (
        r"FETCH \d+ (beyond the end|negative|below the start|last epoch unknown)/.*/log_start_offset",
        "told with OFFSET_OUT_OF_RANGE too: it says where to go on",
    ),
    (r"LIST_OFFSETS \d+ twice/topics/0/partitions", "one answer for each time asked"),
    (r"OFFSET_FOR_LEADER_EPOCH \d epoch -2, ", "no epoch is negative"),
    (
        r"LIST_OFFSETS \d+ at -3 after all is deleted/",
        "what is deleted is not found, even if its segment is there",
    ),
    # Configs
    (r"/configs/retention\.ms/synonyms", "the cluster's default is a synonym; Apache Kafka's is not set"),
    (r"INCREMENTAL_ALTER_CONFIGS \d operation 9/", "Apache Kafka fails on it (-1)"),
    (r"INCREMENTAL_ALTER_CONFIGS \d no name/", "a topic without a name is unknown"),
    (
        r"INCREMENTAL_ALTER_CONFIGS \d other broker/",
        "broker configs are cluster properties, see the Admin API",
    ),
    (r"ALTER_CONFIGS \d null value/", "null unsets, as leaving it out does"),
    (r"DESCRIBE_CONFIGS 4 after altered \d (null value|unknown .*)/", "follows from the null before"),
    (
        r"DESCRIBE_CONFIGS \d (group|client metrics)/results/0/configs/",
        "assignments are never delayed, and there is no telemetry",
    ),
    # Share groups
    (
        r"SHARE_GROUP_HEARTBEAT 1 (join/assignment|again/member_epoch)",
        "Apache Kafka assigns partitions in a later epoch, once it has stored where the group begins",
    ),
    (r"SHARE_GROUP_DESCRIBE 1 \w+/groups/\d/.*epoch", "follows from that"),
    (r"SHARE_ACKNOWLEDGE 1 again/", "a record that is done is nobody's: another member may have accepted it"),
    (r"DESCRIBE_SHARE_GROUP_OFFSETS \d .*/start_offset", "Apache Kafka's lags behind what was accepted"),
    (r"DESCRIBE_SHARE_GROUP_OFFSETS \d .*unknown group/", "a group that is not there is told"),
    (
        r"STREAMS_GROUP_HEARTBEAT 0 no group/(acceptable_recovery_lag|task_offset_interval_ms)",
        "the group's settings are filled in beside an error too",
    ),
    # Groups and the cluster
    (r"DESCRIBE_QUORUM \d __cluster_metadata 0/(?!.*error_code)", "the controllers' log is another"),
    (
        r"DESCRIBE_QUORUM \d .*/(leader_id|leader_epoch|high_watermark)$",
        "what is not known is -1; Apache Kafka leaves 0, which is a broker's id",
    ),
    (r"DESCRIBE_QUORUM 2 .*/nodes$", "the nodes are told with an error too"),
    (r"DESCRIBE_GROUPS \d unknown/groups$", "a group asked for twice is described once"),
    (
        r"CONSUMER_GROUP_HEARTBEAT \d the epoch before.*/assignment$",
        "a member that has not heard of its new epoch gets the assignment again that came with it",
    ),
    (
        r"CONSUMER_GROUP_DESCRIBE \d empty/groups/0/assignment_epoch$",
        "nothing is left to assign in an empty group (KAFKA-20442)",
    ),
    (
        r"DESCRIBE_CLUSTER \d (controllers|endpoint type 9)/(cluster_id|endpoint_type)",
        "filled in beside an error too",
    ),
]
