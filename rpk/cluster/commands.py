"""The commands of `rpk cluster`."""

from rpk.out.commands import Command, Group, Reference

GROUP = Group(
    "cluster",
    "Deploy, inspect and configure clusters.",
    (
        Command(
            "agent",
            "rpk.declarative.agent.command",
            "Apply a cluster file from git or a URL continuously.",
            flags="KA",
        ),
        Command("apply", "rpk.declarative.apply", "Make the cluster match a cluster file.", flags="KA"),
        Command(
            "bootstrap",
            "rpk.deploy.bootstrap",
            "Deploy a tuned, secured cluster, or add hosts to it.",
        ),
        Reference(
            "brokers",
            "rpk.redpanda.brokers_commands",
            "List and decommission brokers.",
        ),
        Reference("config", "rpk.cluster.config.commands", "View and change cluster properties."),
        Group(
            "connections",
            "Inspect client connections.",
            (
                Command(
                    "list",
                    "rpk.cluster.connections_list",
                    "List Kafka API client connections.",
                    aliases=("ls",),
                ),
            ),
            aliases=("connection",),
            flags="KA",
        ),
        Command(
            "export",
            "rpk.declarative.export",
            "Write topics, users, ACLs and more to a cluster file.",
            flags="KA",
        ),
        Command("health", "rpk.cluster.health.command", "Check cluster health.", flags="KA"),
        Command(
            "info", "rpk.cluster.info", "Show brokers and topics.", aliases=("status", "metadata"), flags="KA"
        ),
        Group(
            "license",
            "Manage the license of a Redpanda cluster.",
            (
                Command("info", "rpk.cluster.license.info", "Show the license.", aliases=("status",)),
                Command("set", "rpk.cluster.license.set", "Upload a license."),
            ),
            flags="AS",
        ),
        Group(
            "loggers",
            "View and change broker log levels.",
            (
                Command("list", "rpk.cluster.loggers.list", "List the loggers and their levels."),
                Command("set", "rpk.cluster.loggers.set", "Change log levels temporarily."),
            ),
            flags="AS",
        ),
        Group(
            "logdirs",
            "Inspect broker log directories.",
            (Command("describe", "rpk.cluster.logdirs", "Show the disk usage of each replica."),),
            flags="K",
        ),
        Reference("maintenance", "rpk.cluster.maintenance.commands", "Manage broker maintenance mode."),
        Command(
            "operator", "rpk.kubernetes.command", "Run the Kubernetes operator of a Helm release.", flags="KA"
        ),
        Command(
            "offsets",
            "rpk.group.describe",
            "Show consumer group lag.",
            flags="K",
            hidden=True,
            deprecated="rpk group describe",
        ),
        Reference(
            "partitions",
            "rpk.cluster.partitions.commands",
            "Manage partition replicas and leadership.",
        ),
        Command(
            "plan", "rpk.declarative.plan", "Show how the cluster differs from a cluster file.", flags="KA"
        ),
        Reference(
            "quotas",
            "rpk.cluster.quotas.commands",
            "Manage client quotas.",
            aliases=("quota",),
        ),
        Command("remove-host", "rpk.deploy.remove_host", "Remove a host from the cluster, and clean it up."),
        Command("restart", "rpk.deploy.restart", "Restart the brokers' services, one host at a time."),
        Group(
            "self-test",
            "Benchmark broker disks and the network.",
            (
                Command("start", "rpk.cluster.self_test.start", "Start a self-test."),
                Command("status", "rpk.cluster.self_test.status", "Show self-test status and results."),
                Command("stop", "rpk.cluster.self_test.stop", "Stop the self-test on all brokers."),
            ),
            flags="AS",
        ),
        Group(
            "storage",
            "Manage tiered storage: mount and unmount topics, restore a cluster.",
            (
                Command(
                    "reset-archive",
                    "rpk.cluster.storage.reset_archive",
                    "Upload partitions again after their objects were lost.",
                ),
                Group(
                    "restore",
                    "Restore a cluster from object storage.",
                    (
                        Command("start", "rpk.cluster.storage.restore_start", "Start a cluster restore."),
                        Command(
                            "status", "rpk.cluster.storage.restore_status", "Show the progress of a restore."
                        ),
                    ),
                    aliases=("recovery",),
                ),
                Command("mount", "rpk.cluster.storage.mount", "Mount a topic from object storage."),
                Command(
                    "unmount",
                    "rpk.cluster.storage.unmount",
                    "Unmount a topic, keeping its data in object storage.",
                ),
                Command(
                    "reclaim",
                    "rpk.cluster.storage.reclaim",
                    "Resume uploading a topic that another cluster took over.",
                ),
                Command(
                    "list-mountable", "rpk.cluster.storage.list_mountable", "List topics that can be mounted."
                ),
                Command(
                    "list-mount",
                    "rpk.cluster.storage.list_mount",
                    "List mount and unmount operations.",
                    aliases=("list-unmount",),
                ),
                Command(
                    "status-mount",
                    "rpk.cluster.storage.status_mount",
                    "Show the status of a mount or unmount.",
                    aliases=("status-unmount",),
                ),
                Command(
                    "cancel-mount",
                    "rpk.cluster.storage.cancel_mount",
                    "Cancel a mount or unmount.",
                    aliases=("cancel-unmount",),
                ),
            ),
            flags="AS",
        ),
        Reference(
            "txn", "rpk.cluster.txn.commands", "Inspect and abort transactions.", aliases=("transaction",)
        ),
        Command(
            "upgrade",
            "rpk.deploy.upgrade",
            "Perform a rolling upgrade of the brokers' services.",
        ),
        Command("validate", "rpk.declarative.validate", "Check a cluster file without a cluster."),
    ),
)
