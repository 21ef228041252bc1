"""The work of a read grows no faster than the topic. It is counted in calls, not timed."""

import random
import sys
from decimal import Decimal
from functools import reduce

import polars
import pytest

from pabal.serializers import SerializationError
from support.seed import SEED


def lines_run_by(call):
    count = 0

    def trace(_frame, _event, _argument):
        nonlocal count
        count += 1
        return trace

    call()  # For its imports.
    earlier = sys.gettrace()
    sys.settrace(trace)
    try:
        call()
    finally:
        sys.settrace(earlier)
    return count


@pytest.mark.parametrize("method", ["to_polars", "to_pandas", "to_arrow"])
def test_wide_frames(cluster, method):
    counts = []
    for width in (60, 240):
        topic = cluster.create_topic(f"features-{width}", 1, replace=True)
        topic.write([{f"c{index}": index for index in range(width)}] * 5)
        counts.append(lines_run_by(getattr(topic, method)))
    assert counts[1] < 5 * counts[0]


def test_wide_frames_of_enums(cluster):
    counts, column = [], polars.Series(["S"], dtype=polars.Enum(["S", "L"]))
    for width in (30, 120):
        topic = cluster.create_topic(f"sizes-{width}")
        topic.write(frame := polars.DataFrame({f"c{index}": column for index in range(width)}))
        assert topic.to_polars(metadata=False).schema == frame.schema
        counts.append(lines_run_by(topic.to_polars))
    assert counts[1] < 5 * counts[0]


def test_many_partitions_are_merged_by_time(cluster):
    dice, counts = random.Random(SEED), []
    for partitions in (50, 200):
        topic = cluster.create_topic(f"orders-{partitions}", partitions, replace=True)
        times = range(10**13, 10**13 + 20 * partitions)
        topic.config["message.timestamp.after.max.ms"] = 2**62
        topic.write([{"at": at} for at in times], key=lambda _: dice.random(), time="at")
        assert [row["at"] for row in topic] == list(times)
        counts.append(lines_run_by(topic.read))
    assert counts[1] < 7 * counts[0]


def test_the_first_look_up_of_offsets_does_not_sit_out_the_back_off(cluster):
    cluster.create_topic("orders", 1, replace=True).write(["tea"])
    hour = {"retry_backoff_ms": 3_600_000, "retry_backoff_max_ms": 3_600_000}
    with cluster.consumer(**hour) as consumer:
        assert list(consumer.end_offsets(("orders", 0)).values()) == [1]


@pytest.mark.parametrize("cart", [lambda n: {f"sku{n}": 1}, lambda n: [{f"sku{n}": 1}]])
def test_rows_beyond_the_limit_on_fields_cost_little(cluster, monkeypatch, cart):
    monkeypatch.setattr("pabal.tables._reading.json_columns.MAX_COLUMNS", 100)
    few, many = (cluster.create_topic(name, 1, replace=True) for name in ("few", "many"))
    few.write([{"cart": cart(n)} for n in range(200)])
    many.write([{"cart": cart(n)} for n in range(1200)])

    def refused(topic):
        with pytest.raises(SerializationError, match=r"offset 100 .* more than 100 different"):
            topic.to_arrow()

    def skipped(topic):
        with pytest.warns(RuntimeWarning, match="skipped"):
            assert len(topic.to_arrow(on_error="skip")) == 100

    assert lines_run_by(lambda: refused(many)) < 1.1 * lines_run_by(lambda: refused(few))
    extra = lines_run_by(lambda: skipped(many)) - lines_run_by(lambda: skipped(few))
    assert extra < 1000 * 500


@pytest.mark.parametrize(
    ("row", "remedy", "options"),
    [
        (lambda names: {"n": 1, "cart": names}, "schema={'cart': str}", {"schema": {"cart": str}}),
        (lambda names: {"n": 1, **names}, "columns=", {"columns": ["n"]}),
    ],
)
def test_names_that_are_data_get_one_warning_whose_remedy_works(cluster, row, remedy, options):
    topic = cluster.create_topic("orders", 1, replace=True)
    topic.write([row({f"sku{n % 250}": 1}) for n in range(5000)])
    with pytest.warns(RuntimeWarning, match="251 different fields") as seen:
        topic.to_arrow()
    assert [remedy in str(warning.message) for warning in seen] == [True]
    assert len(topic.to_arrow(**options)) == 5000
    assert len(topic.to_arrow(limit=300)) == 300


def test_wide_rows_that_use_their_fields_get_no_warning(cluster):
    topic = cluster.create_topic("features", replace=True)
    topic.write([{"of": {f"c{index}": 1 for index in range(250)}}] * 5000)
    assert len(topic.to_arrow()) == 5000


def test_names_that_are_data_meet_the_limit_whatever_their_type(pabal_cluster):
    kept = []
    for price in (1, Decimal("1.50")):
        topic = pabal_cluster.create_topic(f"prices-{type(price).__name__}")
        topic.write({"n": n, "paid": {f"sku{n}": price}} for n in range(1010))
        with pytest.warns(RuntimeWarning):
            kept.append(len(topic.to_polars(on_error="skip")))
        assert len(topic.to_polars(schema={"paid": str})) == 1010
    assert kept == [999, 999]


def test_a_deep_row_with_declared_types_is_named_or_skipped(topic):
    deep = reduce(lambda inner, _: {"a": inner}, range(300), Decimal(1))
    topic.write([{"n": 1}, {"n": 2, "a": deep}, {"n": 3}])
    with pytest.raises(ValueError, match="offset 1"):
        topic.to_polars()
    with pytest.warns(RuntimeWarning, match="skipped 1 record"):
        assert topic.to_polars(on_error="skip")["n"].to_list() == [1, 3]
