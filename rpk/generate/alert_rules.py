"""`rpk generate alert-rules`."""

from typing import Annotated

from typer import Option

from rpk.config.run import current
from rpk.generate.alerts import ALERTS, with_job
from rpk.out.output import yaml_text

EXAMPLES = (
    ("rpk generate alert-rules > redpanda-alerts.yaml", "a file for rule_files of prometheus.yml"),
    ("rpk generate alert-rules --job-name kafka", "for brokers that are scraped under another name"),
)
OUTPUT = {"groups": "list of {name, rules: list of {alert, expr, for, labels, annotations}}"}
RUNBOOK = "docs/alerts.md"


def command(
    job_name: Annotated[
        str, Option("--job-name", help="The brokers' job_name in prometheus.yml.")
    ] = "redpanda",
    runbook_url: Annotated[
        str, Option("--runbook-url", metavar="URL", help="URL of your copy of the runbook for these alerts.")
    ] = RUNBOOK,
) -> None:
    """Print alerting rules for Prometheus.

    The rules cover broker availability, leaderless and under-replicated partitions, consumer lag, disks, memory,
    certificate expiry and latency. Each links to its section of the runbook, docs/alerts.md.
    """
    rules = [
        {
            "alert": alert.name,
            "expr": with_job(alert.expression, job_name),
            "for": alert.for_duration,
            "labels": {"severity": alert.severity},
            "annotations": {"summary": alert.summary, "runbook_url": f"{runbook_url}#{alert.name.lower()}"},
        }
        for alert in ALERTS
    ]
    out, document = current().out, {"groups": [{"name": "redpanda", "rules": rules}]}
    if out.structured:
        out.emit(document)
    else:
        out.raw(yaml_text(document))
