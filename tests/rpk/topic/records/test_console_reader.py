"""The console's reader fails on deleted records, as `consume` does."""

import pytest

from rpk.config.run import Run
from rpk.console.records.reader import Reader
from rpk.out.errors import OperationFailed

pytestmark = pytest.mark.integration


def test_records_deleted_after_the_range_was_listed_fail_the_read(rpk, new_topic):
    topic = new_topic()
    rpk.produce(topic, b"a\nb\nc\n")
    with Reader(Run(environment=rpk.environment), topic) as reader:
        ranges, _ = reader.offset_ranges(None)
        rpk("trim-prefix", topic, "-o", "2", "--no-confirm")
        with pytest.raises(OperationFailed, match="deleted before they were read"):
            list(reader.read(ranges))
