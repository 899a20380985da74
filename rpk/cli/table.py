"""The root of the command tree. Each package brings its own table (`commands.py`), loaded when it is entered.

This file and what it imports is all that `rpk --help` reads.
"""

from rpk.out.commands import Command, Group, Reference

GLOBAL_FLAGS: tuple[tuple[str, str], ...] = (
    ("-X, --config-opt key=value", "Override a setting; -X list lists the settings, -X help describes them."),
    ("--profile NAME", "Use this profile instead of the current one."),
    ("--config FILE", "Path to rpk.yaml or redpanda.yaml."),
    ("--ignore-profile", "Ignore all configuration files."),
    ("-v, --verbose", "Write debug logs to stderr."),
    ("--format FORMAT", "Output format: text, wide, json, yaml or csv; help lists the fields. Default text."),
    ("--no-headers", "Omit table headers."),
    ("--color WHEN", "When to use color: auto, always or never. Default auto."),
    ("--no-pager", "Do not use a pager."),
    ("--no-input", "Fail instead of prompting for input."),
    ("-y, --yes", "Answer yes to all confirmation prompts."),
    ("--timeout DURATION", "Maximum time to wait for the cluster. Default 10s."),
    ("-h", "Show short help with examples."),
    ("--help", "Show full help."),
)

ROOT = Group(
    "rpk",
    "Run, tune and manage Kafka-compatible clusters.",
    (
        Reference("benchmark", "rpk.benchmark.commands", "Measure a cluster's throughput and latency."),
        Reference("cluster", "rpk.cluster.commands", "Deploy, inspect and configure clusters."),
        Reference(
            "container", "rpk.container.commands", "Run a local development cluster, with or without Docker."
        ),
        Reference("debug", "rpk.debug.commands", "Collect diagnostics for troubleshooting."),
        Reference(
            "generate",
            "rpk.generate.commands",
            "Generate sample apps, monitoring configs and shell completion.",
        ),
        Reference(
            "group", "rpk.group.commands", "Manage consumer groups and inspect their lag.", aliases=("g",)
        ),
        Reference("profile", "rpk.profile.commands", "Manage connection profiles for clusters."),
        Reference("redpanda", "rpk.redpanda.commands", "Start, configure and tune the broker on this host."),
        Reference(
            "registry",
            "rpk.registry.commands",
            "Manage schemas in the Schema Registry.",
            aliases=("sr",),
        ),
        Reference(
            "security", "rpk.security.commands", "Manage users, roles, ACLs and TLS.", aliases=("sec",)
        ),
        Reference("topic", "rpk.topic.commands", "Manage topics, and produce and consume records."),
        Reference(
            "transform",
            "rpk.wasm.commands",
            "Deploy and manage data transforms.",
            aliases=("wasm",),
            misspelt=("transfrom",),
        ),
        Reference("acl", "rpk.security.acl_commands", "Manage ACLs.", hidden=True),
        Command("cheat", "rpk.cli.cheat", "Show examples for common tasks."),
        Command("console", "rpk.console.command", "Serve a web console for your clusters.", flags="KA"),
        Command("doctor", "rpk.doctor.command", "Diagnose problems and suggest fixes.", flags="KA"),
        Command("explain", "rpk.cli.explain", "Explain a Kafka error, HTTP status or exit status."),
        Command("help", "rpk.cli.help_command", "Show help for a command, or list the exit statuses."),
        Command("iotune", "rpk.iotune.iotune", "Benchmark disk IOPS and bandwidth."),
        Command("version", "rpk.cli.version_command", "Print the rpk version."),
        Command(
            "check",
            "rpk.redpanda.check",
            "Check whether this host meets the broker's requirements.",
            hidden=True,
            deprecated="rpk redpanda check",
        ),
        Group(
            "config",
            "Edit redpanda.yaml.",
            (
                Command(
                    "bootstrap",
                    "rpk.redpanda.config_bootstrap",
                    "Create the initial redpanda.yaml for a host.",
                    hidden=True,
                    deprecated="rpk redpanda config bootstrap",
                ),
                Command(
                    "init",
                    "rpk.redpanda.config_init",
                    "Do nothing; kept for compatibility.",
                    hidden=True,
                    deprecated="rpk redpanda config init",
                ),
                Command(
                    "set",
                    "rpk.redpanda.config_set",
                    "Set properties in redpanda.yaml.",
                    hidden=True,
                    deprecated="rpk redpanda config set",
                ),
            ),
            hidden=True,
        ),
        Command(
            "mode", "rpk.redpanda.mode", "Set the broker's mode.", hidden=True, deprecated="rpk redpanda mode"
        ),
        Command(
            "start", "rpk.redpanda.start", "Start the broker.", hidden=True, deprecated="rpk redpanda start"
        ),
        Command(
            "status",
            "rpk.cluster.health.command",
            "Show cluster health.",
            flags="AS",
            hidden=True,
            deprecated="rpk cluster health",
        ),
        Command("stop", "rpk.redpanda.stop", "Stop the broker.", hidden=True, deprecated="rpk redpanda stop"),
        Reference("tune", "rpk.tune.commands", "Tune this host.", hidden=True),
        Command("__complete", "rpk.cli.complete_command", "Complete a command line.", hidden=True),
    ),
    sections=(
        ("Main commands", "container redpanda topic"),
        ("Application commands", "group registry transform generate"),
        ("Cluster commands", "cluster security profile console"),
        ("Diagnostic commands", "doctor debug benchmark iotune"),
        ("Help commands", "help cheat explain version"),
    ),
)
