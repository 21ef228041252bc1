"""A time without a zone is local wherever a filter compares it with one that has a zone."""

import operator
import random
import time
from datetime import UTC, datetime, timedelta

import polars as pl
import pytest

from pabal.search import FilterError
from pabal.streams import col
from support.seed import SEED

SIGNS = {"<": operator.lt, "==": operator.eq, ">=": operator.ge}


@pytest.fixture
def in_zone(monkeypatch):
    def move(zone):
        monkeypatch.setenv("TZ", zone)
        time.tzset()

    yield move
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize("zone", ["Asia/Seoul", "America/New_York", "IST-5:30"])
@pytest.mark.parametrize("is_frame", [False, True])
def test_times_are_compared_as_python_converts_them(topic, in_zone, zone, is_frame):
    in_zone(zone)
    draw = random.Random(SEED)
    # New York's clocks go forward on the second of these days.
    times = [datetime(2026, 3, 7, 1, tzinfo=UTC) + timedelta(hours=3 * n) for n in range(24)]
    rows = [{"zoned": at, "naive": at.astimezone().replace(tzinfo=None)} for at in times]
    as_text = [{name: at.isoformat() for name, at in row.items()} for row in rows]
    topic.write(pl.DataFrame(rows) if is_frame else as_text, time="zoned", check_times=False)
    assert topic.count("zoned == naive and naive == _timestamp") == len(rows)
    for field in ("zoned", "naive"):
        for spelling in ("zoned", "naive"):
            sign, row = draw.choice(list(SIGNS)), draw.choice(rows)
            count = sum(SIGNS[sign](at, row["zoned"]) for at in times)
            assert topic.count(f"{field} {sign} '{row[spelling].isoformat()}'") == count
            assert topic.count(SIGNS[sign](col(field), row[spelling])) == count


@pytest.mark.parametrize("reading", ["2026-03-08 02:30", "2026-11-01 01:30"])
def test_a_time_that_the_clocks_skip_or_repeat_cannot_be_judged(topic, in_zone, reading):
    in_zone("America/New_York")
    topic.write([{"zoned": f"{reading}Z", "naive": reading}])
    assert topic.count(f"naive == '{reading}'") == 1
    with pytest.raises(FilterError, match="ambiguous time"):
        topic.count(f"zoned < '{reading}'")
