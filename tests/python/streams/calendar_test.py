"""Windows by the calendar and in time zones."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import pairwise

import polars as pl
import pytest

from pabal import streams
from pabal.streams import Streams, hopping, tumbling
from python.streams.random_rows import START, frame_of, results, rows_of

ZONES = ["UTC", "Europe/Berlin", "Asia/Kolkata", "America/Santiago"]


def counts(window, rows):
    found = results(
        lambda s: s.group_by(all=streams.lit(1)).window(window).agg(streams.len()), rows, seed=1
    )
    return [
        (row["window_start"].timestamp(), row["window_end"].timestamp(), row["len"])
        for row in found
    ]


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize("size", ["1h", "1d", "1w", "1mo", "1q", "1y"])
def test_windows_start_where_polars_truncates(size, zone):
    rows = rows_of(0, 500, steps=(1800, 3600, 7200) if size in ("1h", "1d") else (3600, 200_000))
    start = pl.col("at").dt.convert_time_zone(zone).dt.truncate(size).dt.epoch("s")
    expected = frame_of(rows).group_by(start).len().sort("at").rows()
    found = counts(tumbling(size, time_zone=zone), rows)
    assert [(start, count) for start, _, count in found] == expected


def test_a_day_has_the_hours_of_its_clock():
    rows = rows_of(0, 6000, steps=(3600,))
    days = counts(tumbling(days=1, time_zone="Europe/Berlin", offset="2h30m"), rows)[1:-1]
    unusual = [((end - start) / 3600, count) for start, end, count in days if end - start != 86_400]
    # The day would start at a time that is skipped in March, and repeated in October.
    assert unusual == [(23.5, 23), (23.5, 24), (25, 25)]


def test_quarters_that_move_by_months():
    rows = rows_of(0, 200, steps=(86_400,))  # From 21 March to 6 October.
    found = [count for *_, count in counts(hopping("1q", every="1mo"), rows)]
    assert found == [11, 41, 72, 91, 92, 92, 92, 67, 36, 6]


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda: tumbling("1d", time_zone="Europe/Berln"), "Europe/Berln"),
        (lambda: tumbling("45m", time_zone="Europe/Berlin"), "divide an hour"),
        (lambda: tumbling("1h", time_zone="Australia/Lord_Howe"), "change by 30m"),
        (lambda: tumbling("1 day"), "invalid interval"),
        (lambda: hopping("1mo", every=timedelta(days=1)), "both be months"),
        (lambda: hopping("1mo", every="1q"), "cannot move in steps"),
        (lambda: streams.sliding("1mo"), "fixed length"),
    ],
)
def test_mistakes(build, message):
    with pytest.raises(ValueError, match=message):
        Streams("wrong").stream("in", str).group_by("value").window(build()).agg(streams.len())


@pytest.mark.parametrize("size", ["4h", "1d"])
def test_a_zone_that_skips_a_day_loses_no_row(size):
    earlier = START - datetime(2011, 12, 28, tzinfo=UTC)
    rows = [replace(row, at=row.at - earlier) for row in rows_of(0, 100, steps=(3600,))]
    found = counts(tumbling(size, time_zone="Pacific/Apia"), rows)
    assert sum(count for *_, count in found) == 100
    assert all(end == start for (_, end, _), (start, _, _) in pairwise(found))


@pytest.mark.parametrize("offset", ["-8h", -8 * 3600, timedelta(hours=-8)])
def test_a_negative_offset_starts_windows_earlier(offset):
    rows = rows_of(0, 50, steps=(3600,))
    assert counts(tumbling("1d", offset=offset), rows) == counts(tumbling("1d", offset="16h"), rows)
