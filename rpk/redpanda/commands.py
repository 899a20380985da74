"""The commands of `rpk redpanda`."""

from rpk.out.commands import Command, Group, Reference

GROUP = Group(
    "redpanda",
    "Start, configure and tune the broker on this host.",
    (
        Reference("admin", "rpk.redpanda.admin_commands", "Administer the brokers of a running cluster."),
        Group(
            "config",
            "Print and edit redpanda.yaml.",
            (
                Command(
                    "bootstrap",
                    "rpk.redpanda.config_bootstrap",
                    "Generate the initial redpanda.yaml of a host.",
                ),
                Command(
                    "init", "rpk.redpanda.config_init", "Do nothing (kept for compatibility).", hidden=True
                ),
                Command(
                    "print",
                    "rpk.redpanda.config_print",
                    "Print redpanda.yaml, or the settings of a running broker.",
                    aliases=("dump",),
                    flags="AS",
                ),
                Command("set", "rpk.redpanda.config_set", "Set keys in redpanda.yaml."),
            ),
        ),
        Command(
            "check",
            "rpk.redpanda.check",
            "Check that this host and redpanda.yaml meet the broker's requirements.",
        ),
        Command("mode", "rpk.redpanda.mode", "Switch redpanda.yaml to development, production or recovery."),
        Command(
            "recover",
            "rpk.redpanda.recover",
            "Recover a stopped broker's metadata, a disk snapshot or a topic.",
        ),
        Group(
            "service",
            "Run the broker as a systemd service.",
            (
                Command(
                    "install",
                    "rpk.redpanda.service_install",
                    "Install the broker as a service that starts at boot.",
                ),
                Command(
                    "remove", "rpk.redpanda.service_remove", "Stop and remove the service, keeping its data."
                ),
                Command("status", "rpk.redpanda.service_status", "Show the status of the service."),
            ),
        ),
        Command("start", "rpk.redpanda.start", "Start the broker in the foreground."),
        Command("stop", "rpk.redpanda.stop", "Stop the broker of this host."),
        Reference("tune", "rpk.tune.commands", "Tune the kernel and devices of this host for the broker."),
    ),
)
