"""The output of a successful `rpk container start`."""

from rpk.config.resolve import resolve
from rpk.config.run import Options, Run
from rpk.container import console as consoles
from rpk.container import secure as access
from rpk.container import seeds, view
from rpk.container.addresses import HOST
from rpk.container.brokers import brokers
from rpk.container.cluster import Cluster
from rpk.out.errors import RpkError
from rpk.out.tables import Table, Text


def report(
    run: Run,
    cluster: Cluster,
    seconds: float,
    seed_changes: list[seeds.SeedChange],
    *,
    profile: str,
    switched: bool,
    started: bool,
) -> None:
    """Print the brokers and commands to try next, with a warning if those commands would reach another cluster."""
    rows = view.rows(cluster)
    proof = f"Started in {seconds:.1f} s; a" if started else "A"
    lines = [f"{proof} test record was produced and consumed."]
    override = _override(run, cluster, profile)
    if switched:
        lines.append(
            f"Selected profile {profile}{'' if override else ': rpk commands now use this cluster'}."
        )
    ca_file = access.ca_file(cluster) if cluster.password else None
    if ca_file is not None:
        lines += [
            "TLS and authentication are required; the profile is configured for both.",
            f"Other clients need the CA certificate {ca_file} and a user with ACLs:",
            "  rpk security user create app",
            "  rpk security acl create --allow-principal app --operation all --topic '*' --group '*'",
        ]
    lines += [each.sentence for each in seed_changes]
    lines += ["Try:", "  rpk topic create hello --if-not-exists", "  echo hello | rpk topic produce hello"]
    lines.append("  rpk topic consume hello -n 1")
    console = consoles.running(cluster.directory)
    lines.append(f"Console: {console.url}" if console else "  rpk console")
    run.out.document(
        {
            "name": cluster.name,
            "profile": profile or None,
            "runtime": cluster.runtime,
            "seconds": round(seconds, 3),
            "ca_file": ca_file,
            "console_url": console and console.url,
            "brokers": rows,
            "created": [each._asdict() for each in seed_changes],
        },
        Table(view.fitted_columns(run.out, rows), rows),
        Text(*lines),
    )
    if override:
        run.out.warning(override)


def _override(run: Run, cluster: Cluster, profile: str) -> str:
    """Describe the variable or project file that directs later commands away from the cluster; empty if there is none."""
    try:
        settings = resolve(Options(), run.environment)
        addresses = {address.replace("localhost:", f"{HOST}:") for address in settings.brokers}
    except RpkError as error:
        return f"other rpk commands will fail: {error.message}" if profile else ""
    if addresses <= set(brokers(cluster).split(",")):
        return ""
    source = settings.values["brokers"].source
    if source in run.environment:
        remedy = f"unset {source}"
    elif source.startswith("project file"):
        remedy = "run them in another directory"
    elif profile and run.environment.get("RPK_PROFILE"):
        source, remedy = "RPK_PROFILE", "unset RPK_PROFILE"
    else:
        return ""
    return f"{source} directs rpk commands to {','.join(settings.brokers)}, not to this cluster; {remedy}"
