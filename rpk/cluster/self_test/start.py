"""`rpk cluster self-test start`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.partitions.list import parse_numbers
from rpk.config.flag_values import duration_option
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster self-test start", "test the disks and network of every broker; takes minutes"),
    (
        "rpk cluster self-test start --only-disk-test --disk-duration-ms 2000 --no-confirm",
        "test only the disks, two seconds per test",
    ),
)
OUTPUT = {**DONE_FIELDS, "test_id": "string"}
DRY_RUN = True
KIB, GIB = 1 << 10, 1 << 30
DISK_TESTS = (
    ("512KB sequential r/w", {"request_size": 512 * KIB, "parallelism": 4}),
    ("4KB sequential r/w, low io depth", {"request_size": 4 * KIB, "parallelism": 1}),
    ("4KB sequential write, medium io depth", {"request_size": 4 * KIB, "parallelism": 8, "skip_read": True}),
    ("4KB sequential write, high io depth", {"request_size": 4 * KIB, "parallelism": 64, "skip_read": True}),
    (
        "4KB sequential write, very high io depth",
        {"request_size": 4 * KIB, "parallelism": 256, "skip_read": True},
    ),
    (
        "4KB sequential write, no dsync",
        {"request_size": 4 * KIB, "parallelism": 64, "skip_read": True, "dsync": False},
    ),
    ("16KB sequential r/w, high io depth", {"request_size": 16 * KIB, "parallelism": 64}),
)


def command(
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
    disk_duration_ms: Annotated[
        int,
        Option(
            "--disk-duration-ms",
            metavar="DURATION",
            parser=duration_option("--disk-duration-ms", "ms", minimum=1),
            help="Duration of each disk test.",
        ),
    ] = 30_000,
    network_duration_ms: Annotated[
        int,
        Option(
            "--network-duration-ms",
            metavar="DURATION",
            parser=duration_option("--network-duration-ms", "ms", minimum=1),
            help="Duration of the network test.",
        ),
    ] = 30_000,
    cloud_timeout_ms: Annotated[
        int,
        Option(
            "--cloud-timeout-ms",
            metavar="DURATION",
            parser=duration_option("--cloud-timeout-ms", "ms", minimum=1),
            hidden=True,
        ),
    ] = 10_000,
    cloud_backoff_ms: Annotated[
        int,
        Option(
            "--cloud-backoff-ms",
            metavar="DURATION",
            parser=duration_option("--cloud-backoff-ms", "ms", minimum=1),
            hidden=True,
        ),
    ] = 100,
    nodes: Annotated[
        list[str] | None,
        Option("--participant-node-ids", metavar="LIST", help="Only these brokers."),
    ] = None,
    only_disk: Annotated[bool, Option("--only-disk-test", help="Run only the disk tests.")] = False,
    only_network: Annotated[bool, Option("--only-network-test", help="Run only the network test.")] = False,
    only_cloud: Annotated[
        bool, Option("--only-cloud-test", help="Run only the object storage test (Redpanda clusters).")
    ] = False,
) -> None:
    """Benchmark broker disks and the network between brokers.

    Returns immediately; view the results with rpk cluster self-test status. The test slows down client
    requests. Each broker writes a temporary file of at most 1 GiB or a tenth of its free space, whichever is
    smaller.
    """
    run = current()
    if only_disk + only_network + only_cloud > 1:
        raise UsageError("--only-disk-test, --only-network-test and --only-cloud-test are mutually exclusive")
    everything = not (only_disk or only_network or only_cloud)
    tests: list[dict[str, object]] = []
    if everything or only_disk:
        common = {"type": "disk", "duration_ms": disk_duration_ms, "data_size": GIB}
        switches = {"dsync": True, "skip_write": False, "skip_read": False}
        tests += [{**common, **switches, "name": name, **more} for name, more in DISK_TESTS]
    if everything or only_network:
        tests.append(
            {
                "type": "network",
                "name": "8K Network Throughput Test",
                "duration_ms": network_duration_ms,
                "request_size": 8 * KIB,
                "parallelism": 10,
            }
        )
    if everything or only_cloud:
        tests.append(
            {
                "type": "cloud",
                "name": "Cloud Storage Test",
                "timeout_ms": cloud_timeout_ms,
                "backoff_ms": cloud_backoff_ms,
            }
        )
    question = "The self-test slows down client requests. Start?"
    if not run.out.confirm(question, flag="--no-confirm", assume_yes=no_confirm):
        run.out.notice("nothing was started")
        return
    with admin.connect(run) as client:
        chosen = sorted(parse_numbers("--participant-node-ids", nodes)) or sorted(
            broker["node_id"] for broker in client.brokers.all()
        )
        test_id = client.diagnostics.start_self_test(tests, chosen)
    run.out.done(
        f"Redpanda self-test has started, test identifier: {test_id}, to check the status run: rpk cluster self-test status",
        test_id=test_id,
    )
