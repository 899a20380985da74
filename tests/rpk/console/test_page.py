"""Paging through partitions shows every match once, whatever the gaps, timestamps and interruptions."""

from hypothesis import given, settings
from hypothesis import strategies as st

from rpk.console.records.page import PARTITIONS_MAX, Match, Page
from tests.support.properties import examples

# Offset → timestamp and whether the record matches; other offsets are markers or compacted.
partitions = st.lists(
    st.dictionaries(st.integers(0, 39), st.tuples(st.integers(-1, 9), st.booleans())), min_size=1, max_size=4
)


def fill(page, logs, width, rounds=None):
    done = 0
    while done != rounds and (windows := page.windows(width)):
        matches, edges, counts = [], {}, {}
        for index, window in windows.items():
            offsets = sorted((each for each in logs[index] if each in window), reverse=page.newest_first)
            hits = [
                Match(index, each, logs[index][each][0], {}, sorted(offsets).index(each))
                for each in offsets
                if logs[index][each][1]
            ]
            counts[index] = len(offsets)
            matches += hits[: page.size + 1]
            edges.update({index: logs[index][offsets[-1]][0]} if offsets else {})
        page.add(windows, matches, edges, counts)
        done += 1
    return page


@settings(max_examples=examples(150))
@given(partitions, st.integers(1, 6), st.integers(1, 12), st.booleans(), st.none() | st.integers(1, 3))
def test_pages_hold_each_match_once_in_the_order_of_its_partition(logs, size, width, newest_first, rounds):
    cursor, seen, read = dict.fromkeys(range(len(logs)), range(40)), [], 0
    while cursor:
        page = fill(Page(cursor, size, newest_first=newest_first), logs, width, rounds)
        assert page.cursor() != cursor
        cursor = page.cursor()
        assert rounds or not cursor or len(page.matches) == size
        seen += page.matches
        read += page.records_read()
    assert read == sum(map(len, logs))
    for index, log in enumerate(logs):
        expected = sorted((offset for offset, (_, matches) in log.items() if matches), reverse=newest_first)
        assert [match.offset for match in seen if match.partition == index] == expected


@settings(max_examples=examples(100))
@given(partitions, st.integers(1, 6), st.integers(1, 12), st.booleans())
def test_with_rising_timestamps_a_page_has_the_newest_or_oldest_matches(logs, size, width, newest_first):
    logs = [
        {offset: (offset * 4 + index, log[offset][1]) for offset in log} for index, log in enumerate(logs)
    ]
    page = fill(
        Page(dict.fromkeys(range(len(logs)), range(40)), size, newest_first=newest_first), logs, width
    )
    times = sorted((time for log in logs for time, matches in log.values() if matches), reverse=newest_first)
    assert [match.timestamp for match in page.matches] == times[:size]


def test_many_partitions_are_read_in_turns_and_idle_ones_only_once():
    logs = [
        {offset: (offset + (1000 if index == 99 else 0), True) for offset in range(40)}
        for index in range(100)
    ]
    page = Page(dict.fromkeys(range(100), range(40)), 10, newest_first=True)
    assert len(page.windows(4)) == PARTITIONS_MAX
    fill(page, logs, 4, rounds=4)
    assert list(page.windows(4)) == [99]
    assert [(each.partition, each.offset) for each in fill(page, logs, 4).matches] == [
        (99, 39 - at) for at in range(10)
    ]
