"""Fills a page of records by reading windows of offsets, which are sized by the amount of data in earlier ones."""

import time
from bisect import bisect_left
from collections import Counter
from collections.abc import Generator, Iterator, Mapping, Sequence
from itertools import groupby
from operator import methodcaller

from rpk.client.records.source import Record
from rpk.console.records.fields import Decoder, row
from rpk.console.records.matching import Matcher
from rpk.console.records.page import Match, Page
from rpk.console.records.reader import Reader

SEARCH_S = 30.0
"""Time after which a search starts no further window. It returns partial results and can be continued."""
WINDOW_RECORDS, WINDOW_BYTES = 200_000, 32 << 20
"""The target size of a window over all its partitions. Each window costs extra round trips, but a search can
pause only between windows.
"""
LOAD_MAX = 2.0
"""The multiple of the target size at which a window is abandoned. One that grew over a gap can be huge."""
GROWTH_WITH_MATCHES, GROWTH_WITHOUT_MATCHES = 4, 32


class Search:
    """One search, which fills `page`."""

    def __init__(self, reader: Reader, matcher: Matcher, decoder: Decoder, page: Page) -> None:
        self._reader = reader
        self._matcher = matcher
        self._decoder = decoder
        self._page = page
        self.timed_out = False

    def steps(self) -> Iterator[None]:
        """Fill the page, yielding after every fetch so that the caller can report progress or stop."""
        page = self._page
        end_s = time.monotonic() + SEARCH_S
        width = narrowest = min(page.size, 4 + 2 * page.size // max(1, len(page.cursor())))
        while windows := page.windows(width):
            if time.monotonic() >= end_s:
                self.timed_out = True
                return
            matched = len(page.matches)
            load = yield from self._read(windows, may_abandon=width > narrowest)
            if load > LOAD_MAX:
                growth = 1 / 16
            elif not page.has_seen_all():
                growth = 1  # the partitions that have not been read yet may be dense with matches
            else:
                growth = GROWTH_WITH_MATCHES if len(page.matches) > matched else GROWTH_WITHOUT_MATCHES
            widest = max(map(len, windows.values()))
            width = max(narrowest, int(widest * (min(growth, 1 / load) if load else growth)))
            yield

    def _read(self, windows: Mapping[int, range], *, may_abandon: bool) -> Generator[None, None, float]:
        """Add the windows to the page unless they are abandoned. Return their size relative to the target."""
        page = self._page
        matches: dict[int, list[Match]] = {partition: [] for partition in windows}
        furthest_timestamps: dict[int, int] = {}
        counts: Counter[int] = Counter()
        size, load, fetched = 0, 0.0, self._reader.fetched
        for records in self._reader.read(windows):
            for partition, group in groupby(records, key=methodcaller("partition")):
                run = list(group)
                if page.newest_first:
                    furthest_timestamps.setdefault(partition, run[0].timestamp()[1])
                else:
                    furthest_timestamps[partition] = run[-1].timestamp()[1]
                matches[partition] = self._nearest(matches[partition], run, counts[partition])
                counts[partition] += len(run)
            size += sum(map(len, filter(None, map(methodcaller("value"), records))))
            load = max((self._reader.fetched - fetched) / WINDOW_RECORDS, size / WINDOW_BYTES)
            if may_abandon and load > LOAD_MAX:
                return load
            yield
        page.add(windows, (match for each in matches.values() for match in each), furthest_timestamps, counts)
        return load

    def _nearest(self, earlier: list[Match], records: Sequence[Record], preceding: int) -> list[Match]:
        """Keep one match more than fits on the page, as rows, so that large values are not held.

        `preceding` is the number of the partition's records in the window before `records`.
        """

        def as_match(record: Record) -> Match:
            index = preceding + bisect_left(records, record.offset(), key=methodcaller("offset"))
            shown = row(record, self._decoder)
            return Match(record.partition(), record.offset(), record.timestamp()[1], shown, index)

        keep = self._page.size + 1
        if self._page.newest_first:
            return [*earlier, *map(as_match, self._matcher.select(records)[-keep:])][-keep:]
        if len(earlier) == keep:
            return earlier
        return [*earlier, *map(as_match, self._matcher.select(records)[: keep - len(earlier)])]
