"""The bounds of windows have a zone only if the times of their rows have one."""

from datetime import UTC, datetime, timedelta

import pytest

from pabal.streams import col, session, tumbling
from pabal.streams._building import flow

NOON = datetime(2026, 1, 31, 12)
IN_UTC = NOON.replace(tzinfo=UTC)
HOURS = tumbling(3600)


def starts(cluster, window=HOURS):
    program = cluster.streams("counts", application_server="off", on_error="stop")
    windows = program.stream("sales", time="at").group_by("shop").window(window, grace=0)
    counts = windows.agg(n=col("shop").len()).filter(col("window_end") >= IN_UTC)
    counts.rename({"window_start": "start"}).to("out")
    program.run(until="end")
    result = cluster.topic("out").to_polars()
    assert result["start"].dtype == result["window_end"].dtype
    return result["start"].to_list()


@pytest.mark.parametrize(
    ("time", "window", "start"),
    [
        (NOON, HOURS, NOON),
        (NOON, session(60), NOON),
        (IN_UTC, HOURS, IN_UTC),
        (NOON, tumbling(3600, time_zone="Asia/Seoul"), IN_UTC),
    ],
)
def test_a_bound_is_written_like_the_time_of_its_rows(cluster, time, window, start):
    cluster.create_topic("sales", 1).write({"shop": "a", "at": time})
    assert starts(cluster, window) == [start]


@pytest.mark.parametrize("first", [NOON, IN_UTC])
def test_a_topic_goes_on_with_the_type_of_its_bounds(cluster, monkeypatch, caplog, first):
    sales, day = cluster.create_topic("sales", 1), timedelta(days=1)
    sales.write({"shop": "a", "at": NOON})
    with monkeypatch.context() as earlier_release:
        if first.tzinfo:
            earlier_release.setattr(flow, "with_local_bounds", lambda node: node)
        starts(cluster)
    sales.write({"shop": "a", "at": NOON + day})
    assert starts(cluster) == [first, first + day]
    assert not caplog.messages
