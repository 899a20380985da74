"""`rpk generate grafana-dashboard`."""

from typing import Annotated, Any

from typer import Option

from rpk.config.run import current
from rpk.generate.alerts import with_job
from rpk.generate.dashboards import DASHBOARDS, Dashboard, Panel, grafana
from rpk.out.errors import UsageError
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk generate grafana-dashboard > operations.json", "import the file in Grafana"),
    ("rpk generate grafana-dashboard --dashboard topic-metrics", "another one"),
    ("rpk generate grafana-dashboard --dashboard help", "list the dashboards"),
)
OUTPUT = {"title": "string", "panels": "list of objects", "templating": "object"}


def command(
    dashboard: Annotated[
        str, Option("--dashboard", metavar="NAME", help=f"{', '.join(DASHBOARDS)}; help lists them.")
    ] = "operations",
    job_name: Annotated[
        str, Option("--job-name", help="The brokers' job_name in prometheus.yml.")
    ] = "redpanda",
    datasource: Annotated[
        str, Option("--datasource", metavar="NAME", help="The Grafana data source that is selected at first.")
    ] = "",
    metrics_endpoint: Annotated[str, Option("--metrics-endpoint", hidden=True)] = "",
    prometheus_url: Annotated[str, Option("--prometheus-url", hidden=True)] = "",
) -> None:
    """Print a dashboard for Grafana, as JSON.

    It uses the metrics of /public_metrics. The Prometheus data source is selected on the dashboard.
    """
    out = current().out
    for flag, value in (("--metrics-endpoint", metrics_endpoint), ("--prometheus-url", prometheus_url)):
        if value:
            out.no_effect(flag, "the dashboards are built in, and no broker is asked for its metrics")
    if dashboard == "legacy":  # Redpanda's rpk generates that one from a broker's metrics
        out.notice("--dashboard legacy prints the operations dashboard")
        dashboard = "operations"
    if dashboard == "help":
        rows = [{"name": name, "about": each.description} for name, each in DASHBOARDS.items()]
        out.table((Column("DASHBOARD", "name"), Column("SHOWS", "about")), rows)
        return
    definition = DASHBOARDS.get(dashboard)
    if definition is None:
        raise UsageError(f"unknown dashboard {dashboard!r}", hint=f"use one of {', '.join(DASHBOARDS)}")
    document = grafana(dashboard, _for_job(definition, job_name))
    if datasource:
        _select(document, datasource)
    if out.structured:
        out.emit(document)
    else:
        import json

        out.raw(json.dumps(document, indent=2, ensure_ascii=False) + "\n")


def _select(document: dict[str, Any], datasource: str) -> None:
    for variable in document["templating"]["list"]:
        if variable["type"] == "datasource":
            variable["current"] = {"text": datasource, "value": datasource}


def _for_job(dashboard: Dashboard, job: str) -> Dashboard:
    variables = tuple((name, with_job(query, job)) for name, query in dashboard.variables)
    panels = tuple(
        Panel(each.title, each.unit, tuple((with_job(query, job), legend) for query, legend in each.lines))
        for each in dashboard.panels
    )
    return dashboard._replace(variables=variables, panels=panels)
