"""The commands of `rpk topic`."""

from rpk.out.commands import Command, Group

GROUP = Group(
    "topic",
    "Manage topics, and produce and consume records.",
    (
        Command("add-partitions", "rpk.topic.add_partitions", "Add partitions to topics."),
        Command(
            "alter-config",
            "rpk.topic.alter_config",
            "Change topic configs.",
        ),
        Command("analyze", "rpk.topic.analyze", "Show the write throughput and batch sizes of topics."),
        Command("consume", "rpk.topic.consume.command", "Read records from topics."),
        Command("copy", "rpk.topic.copy", "Copy a topic within or between clusters, and verify the copy."),
        Command("create", "rpk.topic.create", "Create topics."),
        Command("cutover", "rpk.topic.cutover", "Finish a migration, and make its topics writable."),
        Command("delete", "rpk.topic.delete", "Delete topics."),
        Command(
            "describe",
            "rpk.topic.describe",
            "Show the summary, configs and partitions of topics.",
            aliases=("info",),
        ),
        Command(
            "describe-storage",
            "rpk.topic.describe_storage",
            "Show a topic's local and tiered storage usage.",
            flags="A",
        ),
        Command("list", "rpk.topic.list", "List topics, partitions and replicas.", aliases=("ls",)),
        Command("produce", "rpk.topic.produce", "Write records to a topic."),
        Command("query", "rpk.topic.query", "Query topics with SQL."),
        Command(
            "set-partitions",
            "rpk.topic.set_partitions",
            "Increase the partition count of topics to a given total.",
        ),
        Command(
            "trim-prefix",
            "rpk.topic.trim_prefix",
            "Delete the oldest records of partitions.",
            aliases=("trim",),
        ),
    ),
    flags="K",
)
