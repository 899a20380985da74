"""`rpk redpanda admin config log-level set`."""

from rpk.client.members import Member
from rpk.cluster.loggers import set as loggers_set
from rpk.config.run import current
from rpk.out.output import items_failed
from rpk.out.tables import Text
from rpk.redpanda import admin_host

EXAMPLES = (
    ("rpk redpanda admin config log-level set kafka --host 0", "debug, for five minutes"),
    ("rpk redpanda admin config log-level set all -l warn -e 30 --host 0", "every logger, for 30 seconds"),
)
OUTPUT = loggers_set.OUTPUT
DRY_RUN = True


def command(
    host: admin_host.Host,
    names: loggers_set.Names = None,
    level: loggers_set.Level = "debug",
    expiry_seconds: loggers_set.ExpirySeconds = 300,
) -> None:
    """Set log levels of one broker.

    To select a broker by node ID, or all brokers, use rpk cluster loggers set.
    """
    run = current()
    loggers = loggers_set.parse_logger_names(names, level)
    with admin_host.connect(run, host) as client:
        member = Member(client.brokers.node_config()["node_id"], client.addresses[0])
        results = loggers_set.set_levels(client, member, loggers, level, expiry_seconds)
    failed = [each for each in results if not each.ok]
    blocks = {
        "SUCCESSES": [each.name for each in results if each.ok],
        "FAILURES": [f"{each.name}: {each.status}" for each in failed],
    }
    views = [Text(*lines, title=title) for title, lines in blocks.items() if lines]
    run.out.emit([each.as_json() for each in results], *views)
    if failed:
        raise items_failed("logger", failed, len(results))
