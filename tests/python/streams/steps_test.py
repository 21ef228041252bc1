"""The steps of streams and tables that `shop.py` does not use, and the test driver itself."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Any

import polars
import pytest

import pabal.streams
from pabal.serializers import json_deserializer, long_deserializer, long_serializer
from pabal.streams import FailedRecordError, Failure, Streams, TestDriver, col, record, tumbling

TEN = datetime(2026, 1, 1, 10, tzinfo=timezone.utc)


@dataclass
class Item:
    name: str = "tea"
    price: int = 1


@pytest.fixture
def shop() -> Streams:
    return Streams("shop")


def test_columns_are_added_dropped_and_renamed(shop: Streams) -> None:
    items = shop.stream("in", Item).with_columns(col("price") * 2, tax=col("price") / 10)
    items.drop("name").rename({"price": "gross"}).to("out")
    assert shop.apply({"in": [Item(price=5)]})["out"] == [{"gross": 10, "tax": 0.5}]


def test_only_the_value_of_a_plain_stream_is_written_plain(shop: Streams) -> None:
    words = shop.stream("words", str)
    words.with_columns(col("value").str.to_uppercase()).to("plain")
    words.select(word="value").to("named")
    words.select(word="value").select(value="word").to("object")
    words.select(word="value").select(value="word").typed(str).to("typed")
    test = TestDriver(shop)
    test.send("words", "tea")
    written = [test.read_records(topic)[0].data for topic in ("plain", "named", "object", "typed")]
    assert written == [b"TEA", b'{"word":"tea"}', b'{"value":"tea"}', b"tea"]


def test_a_filter_keeps_the_record_but_for_undeclared_fields(shop: Streams) -> None:
    items = shop.stream("in", Item).filter(lambda item: item.name == "tea", col("price") > 1)
    items.to("out")
    test = TestDriver(shop, partitions=2)
    data = b'{ "price": 2, "name": "tea", "unknown": 1 }'
    headers = {"text": "t", "raw": b"\xff", "none": None}
    test.send("in", data, Item(), Item("jam", 2), key="k", at=TEN, headers=headers)
    (written,) = test.read_records("out")
    assert (written.key, written.data, written.timestamp) == ("k", b'{"name":"tea","price":2}', TEN)
    assert written.headers == headers


def test_functions_get_objects_until_the_columns_change(shop: Streams) -> None:
    seen: list[object] = []
    large, _ = shop.stream("in", Item).with_key("name").split(col("price") > 0)
    large.peek(seen.append).select("name", "price").peek(seen.append).typed(Item).peek(seen.append)
    shop.apply({"in": [Item()]})
    assert seen == [Item(), {"name": "tea", "price": 1}, Item()]


def test_keys_of_several_columns_and_of_numbers(shop: Streams) -> None:
    items = shop.stream("in", Item)
    items.group_by("name", "price").agg(n=pabal.streams.len()).table("pairs").to("out")
    items.group_by("price").agg(name=col("name").last()).table("names")
    test = TestDriver(shop, partitions=3)
    test.send("in", Item("té", 2))
    assert test.read_records("out")[0].key == '["té",2]'
    assert test.table("pairs")["té", 2] == {"n": 1}
    assert test.table("names")[2] == {"name": "té"}
    assert 3 not in test.table("names")


def test_grouping_by_the_records_key_needs_no_repartitioning(shop: Streams) -> None:
    shop.stream("in", Item).group_by(record.key).agg(col("price").sum()).to("out")
    assert "0 repartition topics" in shop.describe()
    results = shop.apply({"in": [Item(), Item()]}, key={"in": "name"})
    assert results["out"] == [{"key": "tea", "price": 2}]


def test_grouping_by_the_column_of_a_join_needs_no_second_repartitioning(shop: Streams) -> None:
    joined = shop.stream("in", Item).join(shop.table("origins", str), on="name", how="left")
    joined.group_by("name").agg(col("price").sum()).table("sums")
    assert "1 repartition topic" in shop.describe()
    renamed = joined.with_columns(name=col("name").str.slice(0, 1))
    renamed.group_by("name").agg(col("price").sum(), name="initials").table("by-initial")
    assert "2 repartition topics" in shop.describe()
    test = TestDriver(shop, partitions=3)
    test.send("in", *(Item(name=name) for name in ("tea", "toast", "tart", "tea")))
    assert (test.table("sums")["tea"], test.table("by-initial")["t"]) == (
        {"price": 2},
        {"price": 4},
    )


def test_a_source_with_another_hash_is_repartitioned(shop: Streams) -> None:
    shop.stream("in", Item, repartition=True).group_by(record.key).agg(col("price").sum()).table(
        "t"
    )
    test = TestDriver(shop, partitions={"in": 2})
    for partition in (0, 1):
        test.send("in", Item(), key="k", partition=partition)
    assert test.table("t")["k"] == {"price": 2}


def test_aggregates_are_combined(shop: Streams) -> None:
    spread = col("price").max() - col("price").min()
    windows = shop.stream("in", Item).group_by("name").window(tumbling(days=1))
    windows.agg(spread=spread, n=col("price").count()).to("out")
    (row,) = shop.apply({"in": [Item(price=2), Item(price=7)]})["out"]
    assert list(row) == ["name", "window_start", "window_end", "spread", "n"]
    assert (row["spread"], row["n"]) == (5, 2)


def test_a_table_passes_deletions_on_and_its_stream_does_not(shop: Streams) -> None:
    cheap = shop.table("items", Item).filter(col("price") < 5).map(lambda i: i.name, returns=str)
    cheap.to("table")
    cheap.to_stream().to("stream")
    test = TestDriver(shop)
    for value in (Item(), Item(price=9), Item("jam"), None):
        test.send("items", value, key="k")
    assert test.read("table") == ["tea", None, "jam", None]
    assert test.read("stream") == ["tea", "jam"]
    assert test.table("items").get("k") is None


def test_a_table_that_is_everywhere_is_joined_in_place(shop: Streams) -> None:
    stock = shop.table("stock", int, everywhere=True, name="left")
    shop.stream("in", Item).join(stock, on="name").to("out")
    assert "0 repartition topics" in shop.describe()
    test = TestDriver(shop, partitions={"in": 2, "stock": 5})
    test.send("stock", 12, key="tea")
    test.send("in", Item(), Item())
    assert [row["value"] for row in test.read("out")] == [12, 12]
    assert test.table("left").scan().to_pylist() == [{"key": "tea", "value": 12}]


def test_a_table_without_history_ignores_timestamps(shop: Streams) -> None:
    shop.stream("in", Item).join(shop.table("items", Item, history=None), suffix="_now").to("out")
    test = TestDriver(shop, now=TEN)
    test.send("items", Item(price=2), key="k")
    test.send("items", Item(price=3), key="k", at=TEN - timedelta(hours=1))
    test.send("in", Item(), key="k", at=0)
    assert test.read("out") == [{"name": "tea", "price": 1, "name_now": "tea", "price_now": 3}]


def test_other_formats_go_through_serializers(shop: Streams) -> None:
    items = shop.table("items", Item, value_deserializer=json_deserializer)
    numbers = shop.stream("in", int, value_deserializer=long_deserializer, time="value")
    numbers.join(items).select(value=col("value") * col("price")).typed(int).to(
        "out", value_serializer=long_serializer
    )
    test = TestDriver(shop)
    test.send("items", b'{"price": 3}', key="k", at=7)
    test.send("in", long_serializer(7), key="k")
    (written,) = test.read_records("out")
    assert (written.value, written.timestamp.microsecond) == (long_serializer(21), 7000)


def test_a_program_reads_a_topic_that_it_writes(shop: Streams) -> None:
    shop.stream("in", int).to("between")
    shop.stream("between", int).select(col("value") + 1).to("out")
    assert shop.apply({"in": [1]}) == {"between": [1], "out": [2]}


def test_a_crash_loses_only_the_last_send(shop: Streams) -> None:
    seen: list[int] = []
    shop.stream("in", int).peek(seen.append).to("out")
    test = TestDriver(shop)
    test.send("in", 1)
    test.send("in", 2)
    test.crash()
    assert test.read("out") == [1, 2]
    assert seen == [1, 2, 2]
    assert test.read("out") == []


def test_the_clock_starts_at_the_next_midnight(shop: Streams) -> None:
    shop.stream("in", int).to("out")
    before = datetime.now(timezone.utc)
    test = TestDriver(shop)
    start = test.clock.now
    assert before < start == start.replace(hour=0, minute=0, second=0, microsecond=0)
    test.clock.advance(timedelta(hours=1), minutes=1, seconds=0.5)
    test.send("in", 1)
    assert test.read_records("out")[0].timestamp == start + timedelta(seconds=3660.5)


def test_a_frame_is_sent_with_its_keys_and_times(shop: Streams) -> None:
    shop.stream("in", Item).to("out")
    test = TestDriver(shop)
    frame = polars.DataFrame({"name": ["tea"], "price": [2], "sold": [TEN]})
    test.send_many("in", frame, key=["name", "price"], time="sold")
    (written,) = test.read_records("out")
    assert (written.key, written.timestamp) == ('["tea",2]', TEN)


def test_apply_sorts_the_rows_of_a_window(shop: Streams) -> None:
    shop.stream("in", int, time="value").group_by(k=0).window(tumbling(1)).agg(
        n=col("value").count()
    ).to("out")
    assert len(shop.apply({"in": [5000, 1000]})["out"]) == 2


def dividing(**options: Any) -> TestDriver:
    program = Streams("shop", **options)
    program.stream("in", int).map(lambda n: 6 // n, returns=int).to("out")
    return TestDriver(program)


def test_a_failure_that_nothing_handles_is_raised() -> None:
    test = dividing()
    with pytest.raises(FailedRecordError, match="in-0 at offset 1.*set dead_letters=") as raised:
        test.send("in", 1, 0, 2)
    assert raised.value.failure.exception == "ZeroDivisionError"
    assert test.read("out") == [6, 3]


def test_skipped_records_are_logged_sparingly(caplog: pytest.LogCaptureFixture) -> None:
    test = dividing(on_error="skip")
    test.send("in", *[0] * 50, 2)
    assert test.read("out") == [3]
    (line,) = caplog.records
    assert line.levelno == logging.WARNING
    assert line.getMessage().startswith("shop: map(<lambda>) failed for in-0 at offset 0")


def test_on_error_decides_whether_the_program_stops() -> None:
    failures: list[Failure] = []

    def stop_at_garbage(failure: Failure) -> bool:
        failures.append(failure)
        return failure.exception == "ZeroDivisionError"

    test = dividing(on_error=stop_at_garbage)
    test.send("in", 0)
    with pytest.raises(RuntimeError, match="in-0 at offset 1"):
        test.send("in", b"\xff")
    assert [(one.topic, one.partition, one.offset) for one in failures] == [
        ("in", 0, 0),
        ("in", 0, 1),
    ]


@pytest.mark.parametrize("on_error", ["stop", lambda failure: 1 / 0])
def test_a_stopped_program_raises_the_failure(on_error: Any) -> None:
    with pytest.raises(RuntimeError, match=r"map\(<lambda>\) failed for in-0 at offset 0"):
        dividing(on_error=on_error).send("in", 0)


def test_a_function_cannot_use_the_driver_that_calls_it(shop: Streams) -> None:
    shop.stream("in", int).peek(lambda _: test.crash())
    test: TestDriver = TestDriver(shop)
    with pytest.raises(FailedRecordError, match="the test driver is in use"):
        test.send("in", 1)
