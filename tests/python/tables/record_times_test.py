"""A time that would destroy its record is refused before the record is sent."""

import json
import subprocess
import sys
import time
from datetime import UTC, date, datetime, timedelta

import polars as pl
import pytest

import pabal

DAY = 86_400_000


@pytest.fixture
def weekly(cluster):
    return cluster.create_topic("weekly", 1, retention="7d", replace=True)


@pytest.fixture(params=["list", "iterator", "frame", "csv", "jsonl"])
def given(request, tmp_path):
    def make(times):
        rows, path = [{"n": 1, "at": at} for at in times], tmp_path / f"rows.{request.param}"
        if request.param in ("csv", "jsonl"):
            frame = pl.DataFrame(rows)
            (frame.write_csv if request.param == "csv" else frame.write_ndjson)(path)
            return path
        return {"list": list, "iterator": iter, "frame": pl.DataFrame}[request.param](rows)

    return make


def test_an_expired_time_is_refused(weekly, given):
    now = datetime.now(UTC)
    times = [now, now - timedelta(days=6), now - timedelta(days=8), now]
    with pytest.raises(ValueError, match=r"index 2 .* retention of weekly.*check_times") as raised:
        weekly.write(given(times), time="at")
    assert len(weekly) == sum(map(len, raised.value.arrived)) <= 2
    assert weekly.write(given(times), time="at", check_times=False) == 4


@pytest.mark.parametrize(
    ("unit", "factor"), [("seconds", 1), ("microseconds", 10**6), ("nanoseconds", 10**9)]
)
def test_another_unit_is_refused_also_in_a_later_row(topic, given, unit, factor):
    now = int(time.time())
    with pytest.raises(ValueError, match=f"index 2 .* looks like {unit}"):
        topic.write(given([now * 1000, now * 1000, now * factor]), time="at")
    assert {row.timestamp for row in topic} <= {now * 1000}


def test_small_numbers_and_dates_of_1970_are_no_seconds(topic, given):
    assert topic.write(given([day * DAY for day in range(60)]), time="at") == 60
    assert topic.write([{"at": date(1970, 2, 1)}], time="at") == 1


def test_one_time_and_copied_records_are_checked(topic, weekly):
    topic.write(["tea"], time=datetime(2020, 1, 1))
    for data, options in [(["tea"], {"time": date(2020, 1, 1)}), (topic, {}), (iter(topic), {})]:
        with pytest.raises(ValueError, match="too old"):
            weekly.write(data, **options)
    assert len(weekly) == 0


def test_compaction_alone_keeps_old_records(cluster):
    prices = cluster.create_topic("prices", compact=True, config={"retention.ms": 1000})
    assert prices.write({"id": 1, "at": date(2020, 1, 1)}, key="id", time="at") == 1


def test_the_clusters_clock_decides():
    with pabal.Cluster() as cluster:
        weekly = cluster.create_topic("weekly", retention="7d")
        cluster.clock.advance(days=8)
        with pytest.raises(ValueError, match="too old"):
            weekly.write(["tea"], time=datetime.now())


def test_the_command_refuses_an_expired_dump(cluster, weekly):
    line = json.dumps({"value": "tea", "timestamp": int(time.time()) * 1000 - 8 * DAY})
    command = [sys.executable, "-m", "pabal", "produce", "weekly", "-f", "json"]
    command += ["-b", cluster.bootstrap_servers]
    done = subprocess.run(command, input=line, text=True, capture_output=True, check=False)
    assert (done.returncode, len(weekly)) == (1, 0)
    assert "--no-check-times" in done.stderr
    subprocess.run([*command, "--no-check-times"], input=line, text=True, check=True)
    assert weekly.offsets()[0][1] == 1


@pytest.mark.parametrize("bound", ["since", "until"])
def test_a_timestamp_is_no_offset(topic, bound):
    topic.write(["tea"])
    stamp = topic.read()[0].timestamp
    for number in (stamp, stamp // 1000):
        with pytest.raises(ValueError, match="looks like a time"):
            topic.count(**{bound: number})
    assert (topic.count(since=5), topic.count(until=sys.maxsize)) == (0, 1)
