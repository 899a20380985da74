"""Output helpers shared by the `rpk cluster txn` commands."""

import time
from collections.abc import Mapping

from rpk.client.kafka.leaders import NO_COORDINATOR
from rpk.out.errors import RpkError
from rpk.out.output import ItemResult, items_failed


def incomplete_list_error(errors: Mapping[int, RpkError], brokers: int) -> RpkError:
    """Return the error for a list that is incomplete because some brokers failed."""
    results = [
        ItemResult(f"broker {node}" if node != NO_COORDINATOR else error.message, error)
        for node, error in errors.items()
    ]
    failure = items_failed("broker", results, brokers)
    failure.cause = "; ".join(f"{each.name}: {each.status}" for each in results)
    return failure


def format_timestamp(ms: int) -> str | None:
    """Format a timestamp in UTC, or return None for a negative one."""
    if ms < 0:
        return None
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(ms / 1000))}.{ms % 1000:03}Z"
