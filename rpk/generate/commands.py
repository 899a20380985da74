"""The commands of `rpk generate`."""

from rpk.out.commands import Command, Group

GROUP = Group(
    "generate",
    "Generate sample apps, monitoring configs and shell completion.",
    (
        Command("alert-rules", "rpk.generate.alert_rules", "Print alerting rules for Prometheus."),
        Command("app", "rpk.generate.app", "Generate a sample producer and consumer.", flags="KA"),
        Command(
            "cluster-file-schema", "rpk.declarative.editor_schema", "Print the JSON Schema of cluster files."
        ),
        Command(
            "grafana-dashboard",
            "rpk.generate.grafana_dashboard",
            "Print a dashboard for Grafana.",
            flags="KA",
        ),
        Command(
            "prometheus-config",
            "rpk.generate.prometheus_config",
            "Print a Prometheus scrape configuration for the brokers.",
            flags="K",
        ),
        Command("shell-completion", "rpk.generate.shell_completion", "Print a shell completion script."),
    ),
)
