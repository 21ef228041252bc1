"""What `advise` recommends and refuses, for frames, files and topics, and its replay."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import duckdb
import polars as pl
import pytest

import pabal
from pabal import explore
from pabal._partitioning import topic_sample
from pabal.explore._advising import replay

START = datetime(2026, 1, 1, tzinfo=UTC)
ORDERS = pl.DataFrame(
    {
        "id": n,
        "at": START + timedelta(milliseconds=10 * n),
        "guest": f"g{n * 7 % 200}",
        "shop": "<big>" if n % 2 else f"s{n % 100}",
        "turn": f"t{n // 100}",
        "price": n / 8,
        "note": "x" * (900 if n % 2 else 1),
    }
    for n in range(2000)
)
AT, ID = pl.col("at"), pl.col("id")


def waits(data: object, **options: Any) -> list[object]:
    found = explore.advise(data, ["guest"], work="50ms", partitions=[3, 8], **options).options
    return [
        (one.counts, one.longest_wait)
        for one in found
        if one.key == "guest" and one.partitions in (3, 8)
    ]


def test_a_key_that_follows_the_time_keeps_one_consumer_busy(pabal_cluster: pabal.Cluster) -> None:
    advice = explore.advise(ORDERS.with_columns(tags=pl.concat_list(ID)), work="20ms")
    turn = advice.option("turn", 12)
    assert turn.busy == turn.busy_at_peak == 1 < 4 <= turn.busy_on_backlog
    assert (advice.key, advice.option().order, advice.option("id").order) == (
        "guest",
        "per guest",
        "none",
    )
    assert "price (fractions); note (long texts); tags (lists or objects)" in advice.assumptions[-1]
    assert eval(advice.code, {"cluster": pabal_cluster}).partitions == advice.partitions


def test_a_hot_key_is_named_with_the_real_gain_of_splitting_it() -> None:
    advice = explore.advise(ORDERS, ["guest", "id"], order="shop", work="20ms")
    assert advice.key == "shop" and "never catches up" in advice.recommendation
    hot = advice.hot_key
    assert hot and (hot.key, hot.share) == (b"<big>", 0.5)
    salted = pl.when(ID % 2 == 1).then(pl.format("<big>#{}", ID // 2 % hot.parts)).otherwise("shop")
    after = explore.advise(ORDERS.with_columns(shop=salted), "shop", work="20ms").option(
        partitions=hot.split.partitions
    )
    assert after.is_enough
    assert (after.counts, after.grown_wait) == (hot.split.counts, hot.split.grown_wait)
    assert "<big>" not in advice._repr_html_()


def test_the_order_is_checked_in_all_rows() -> None:
    rows = pl.select(id=pl.int_range(110_000)).with_columns(
        guest=ID % 100,
        shop=ID % 10,
        late=ID % 10 + ID // 109_999,
        gaps=pl.when(ID % 10 > 0).then(1),
    )
    advice = explore.advise(rows, ["shop", "late", "gaps", "id"], order="guest", rate=10)
    assert {one.key for one in advice.options if one.order == "per guest"} == {"guest", "shop"}


def test_records_without_a_key_follow_the_client() -> None:
    rows = ORDERS.select(AT, guest=pl.when(ID < 1000).then("guest"))
    sticky = explore.advise(rows, "guest", work="20ms")
    assert sticky.hot_key and sticky.hot_key.key is None
    assert (sticky.option().null_keys, sum(sticky.option().counts)) == (1000, 1000)
    assert explore.advise(rows, "guest", work="20ms", partitioner="aiokafka").option().is_enough
    assert sum(explore.advise(rows, "guest", partitioner="murmur2").option().counts) == 2000


def test_all_forms_of_data_and_times_agree(tmp_path: Path) -> None:
    ORDERS.write_csv(tmp_path / "a.csv", separator=";")
    ORDERS.write_ndjson(tmp_path / "a.jsonl")
    ORDERS.write_parquet(tmp_path / "a.parquet")
    times = [
        AT.dt.epoch("ms"),
        AT.dt.epoch("ns"),
        AT.dt.epoch("ms") / 1000,
        AT - START,
        AT.cast(str),
        AT.dt.convert_time_zone("Asia/Seoul"),
    ]
    expected = waits(ORDERS)
    for data in (
        *tmp_path.iterdir(),
        *map(ORDERS.with_columns, times),
        ORDERS.lazy(),
        ORDERS.to_dicts(),
        ORDERS.to_dict(as_series=False),
        ORDERS.cast({"guest": pl.Categorical}),
        ORDERS.to_arrow(compat_level=pl.CompatLevel.newest()),
        ORDERS.to_pandas()
        .astype({"guest": "category"})
        .set_index("at")
        .assign(odd=[1, "a"] * 1000),
        duckdb.from_arrow(ORDERS.to_arrow()),
    ):
        assert waits(data, time="at") == expected


def test_rows_without_a_time_are_left_out_and_counted() -> None:
    rows = ORDERS.with_columns(pl.when(ID >= 5).then(AT))
    assert waits(rows) == waits(ORDERS[5:])
    assert "Left out 5 rows" in repr(explore.advise(rows))


@pytest.mark.parametrize(
    ("data", "options", "reason"),
    [
        (ORDERS[:1], {}, "chance decides"),
        (ORDERS.drop("at"), {}, "does not tell how fast"),
        (ORDERS[:300], {}, "bring more rows"),
        (ORDERS.with_columns(at=pl.from_epoch(ID // 100, "d")), {}, "dates do not tell"),
        (ORDERS.with_columns(at=pl.from_epoch(ID // 1000 * 60)), {}, "loaded in bulk"),
        (ORDERS, {"work": "50ms", "partitions": 2}, "up to 2 partitions"),
        (ORDERS, {"order": "guest", "partitioner": "random"}, "scatters"),
    ],
)
def test_weak_data_gets_no_answer(data: object, options: Any, reason: str) -> None:
    advice = explore.advise(data, "guest", **options)
    assert (advice.key, advice.partitions, advice.code) == (None, None, "")
    assert reason in advice.recommendation
    ElementTree.fromstring(advice.plot().svg)


@pytest.mark.parametrize(
    ("data", "options", "message"),
    [
        (ORDERS, {"keys": ["gest"]}, "no column 'gest' for a key; did you mean guest"),
        (ORDERS, {"key": "guest", "keys": ["shop"]}, "either key, or keys"),
        (ORDERS, {"time": "shop"}, "cannot read column 'shop' as times: invalid time 's0'"),
        (ORDERS, {"time": "id"}, "no times since 1970"),
        (ORDERS.with_columns(at=ID + 900_000_000), {"time": "at"}, "of this century"),
        (ORDERS, {"time": "at", "rate": 1}, "either time or rate"),
        (ORDERS, {"work": 0}, "work, in seconds, must be between"),
        (ORDERS, {"growth": 0.2}, "factor of 1 or more"),
        (ORDERS, {"max_wait": "1ms"}, "at least work times growth"),
        (ORDERS, {"partitions": [10**9]}, "between 1 and 100000"),
        (ORDERS.select(pl.concat_list(ID)), {"keys": "id"}, "has lists"),
        (ORDERS.select("price"), {}, "no key to try.*fractions"),
        ({"at": ["2026-01-01", "9999-12-31"]}, {}, "placeholders"),
        (ORDERS.with_columns(born=AT), {}, "several columns have times"),
        (ORDERS.clear(), {}, "no rows"),
        ([], {}, "no rows"),
        ("orders", {}, "no file 'orders'; for a topic"),
        (ORDERS, {"on_time": 99}, "on_time, a share of the records, must be between 0.5 and 1"),
        (ORDERS, {"headroom": 1}, "headroom.*between 0 and 0.9"),
        (ORDERS, {"bandwidth": 10}, "bandwidth, in bytes per second"),
        (ORDERS, {"growth": 1.5, "new_keys": True}, "whole number"),
        (ORDERS, {"growth": 50_000, "new_keys": True}, "would copy these 2,000 records"),
        (ORDERS, {"time": ["at", "id"]}, "must have times of day"),
        (ORDERS, {"time": ["at", "id", "shop"]}, "a date and a time of day"),
    ],
)
def test_mistakes_are_named(data: object, options: Any, message: str) -> None:
    with pytest.raises((TypeError, ValueError, OSError), match=message):
        explore.advise(data, **options)


@pytest.mark.parametrize("bound", ["_MOST_RECORDS", "_MOST_BYTES", "_MOST_CELLS"])
def test_a_topic_is_advised_like_its_rows(
    pabal_cluster: pabal.Cluster, monkeypatch: pytest.MonkeyPatch, bound: str
) -> None:
    topic = pabal_cluster.create_topic(f"orders{bound}", partitions=7, config={"retention.ms": -1})
    topic.write(ORDERS, key="shop", time="at", partitioner="librdkafka")
    assert waits(topic) == waits(ORDERS, partitioner="librdkafka")
    advice = explore.advise(topic, work="1ms")
    assert (advice.key, advice.partitions, advice.code) == ("key", 7, "")
    assert advice.option().counts == tuple(end for _, end in topic.offsets())
    sizes = [0] * 7
    for row in topic.read(key_deserializer="bytes", value_deserializer="bytes"):
        sizes[row.partition] += len(row.key) + len(row.value)
    for found in (advice, explore.advise(ORDERS, partitioner="librdkafka")):
        assert found.option("shop", 7).largest_bytes == pytest.approx(max(sizes), rel=0.01)
    assert "sampled" not in repr(advice)
    monkeypatch.setattr(topic_sample, bound, 900_000 if bound == "_MOST_BYTES" else 1000)
    sampled = explore.advise(topic)
    assert f"newest {sum(sampled.option().counts):,} of about 2,000" in sampled.assumptions[0]


def test_sliders_change_the_chart() -> None:
    advice = explore.advise(ORDERS, ["guest", ["shop", "turn"]])
    playground = advice.playground()
    for name, value in {"key": ["shop", "turn"], "partitions": 96, "period": "1s"}.items():
        playground.sliders[name].value = value
    assert playground._drawing.value == advice.plot(["shop", "turn"], 96, period="1s").svg


def test_a_replay_agrees_or_names_the_delay() -> None:
    rows = ORDERS.reverse().with_columns(shop=pl.when(ID % 10 > 0).then("shop"))
    advice = explore.advise(rows, "shop", work="100ms", partitioner="librdkafka")
    found = advice.replay(partitions=3, duration="0.5s")
    assert found.measured.counts == advice.option(partitions=3).counts
    assert found.agrees is not False, found
    assert 0 < found.measured.work_off - found.predicted.work_off <= found.delay + 1e-6

    # A long delay would excuse a wrong prediction, so this one is worked out by hand.
    burst = ORDERS[:20].with_columns(shop=pl.lit("big"))
    found = explore.advise(burst, "shop", work="100ms").replay(partitions=1, duration="0.2s")
    assert found.predicted[:2] == pytest.approx((20 * 0.1, 20 * 0.1 - 19 * 0.01))
    assert found.measured.work_off - found.measured.longest_wait <= 19 * 0.01 + 1e-6

    # With a single record, the delay is the whole difference, however busy the machine is.
    found = explore.advise(burst[:1], "shop", work="1s").replay(partitions=1, duration="0.1s")
    assert found.measured[:2] == pytest.approx((1 + found.delay, 1 + found.delay))


def test_a_replay_contradicts_a_wrong_model(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replay, "_predicted", lambda *_: (60.0, 60.0))
    advice = explore.advise([{"id": 1}] * 4, "id", work="0.1ms")
    found = advice.replay(duration="1m")
    assert found.measured.work_off >= 4e-4
    assert found.agrees is False


def test_only_a_measured_delay_excuses_a_difference() -> None:
    slow = explore.Replay("", explore.Measures(10, 1, (5,)), explore.Measures(11, 2, (5,)), 0)
    assert "contradicts" in repr(slow)
    assert "cannot judge the longest wait" in replace(slow, delay=1)._repr_html_()
    for measured, agrees in [
        ((11, 1.1, (5,)), True),
        ((5, 1, (5,)), False),
        ((10, 1, (4,)), False),
    ]:
        assert replace(slow, measured=explore.Measures(*measured), delay=9).agrees is agrees


def test_numbers_that_are_named_like_a_time_are_found() -> None:
    assert waits(ORDERS.select("guest", timeout=ID, ts=AT.dt.epoch("ms"))) == waits(ORDERS)


def test_a_bad_record_is_named_and_can_be_skipped(pabal_topic: pabal.Topic) -> None:
    for data in (ORDERS[:500], ["junk"], ORDERS[500:]):
        pabal_topic.write(data)
    assert "at offset 500" in explore.advise(pabal_topic).assumptions[0]
    with pytest.warns(RuntimeWarning, match="at offset 500"):
        assert waits(pabal_topic, time="at", on_error="skip") == waits(ORDERS)


def test_doubts_stand_in_the_first_sentence() -> None:
    advice = explore.advise(ORDERS.with_columns(at=pl.from_epoch(ID // 200 * 3600)), "guest")
    assert "(if 'at' is the time of arrival; 1 may do if" in advice.recommendation


def test_a_consumer_at_its_limit_is_not_enough() -> None:
    assert not explore.advise(ORDERS, "id", rate=24.9, work="20ms").option("id", 1).is_enough
    stray = pl.concat([ORDERS[:1].with_columns(AT - timedelta(1)), ORDERS])
    assert not explore.advise(stray, "id", work="5.1ms").option("id", 1).is_enough


def test_the_order_is_the_users_decision() -> None:
    advice = explore.advise(ORDERS, work="20ms")
    assert advice.recommendation.startswith("Which records must stay in order is your decision")
    assert "\n(no key) " in repr(advice) and advice.code not in repr(advice)
    assert explore.advise(ORDERS.rename({"turn": "turn_id"}), work="20ms").key == advice.key
    assert "your decision" not in repr(explore.advise(ORDERS, order="guest"))


def test_a_topic_is_advised_on_its_own_key(pabal_topic: pabal.Topic) -> None:
    pabal_topic.write(ORDERS, key="shop")
    advice = explore.advise(pabal_topic, time="at", work="20ms")
    assert advice.key == "key" and advice.hot_key and advice.hot_key.key == b"<big>"


def test_bytes_need_partitions_too() -> None:
    rows = [{"id": n, "image": "x" * 50_000} for n in range(100)]
    advice = explore.advise(rows, "id", rate=5000, work="0.01ms", growth=1)
    assert advice.partitions in range(30, 49) and "concurrency" not in advice.recommendation
    assert "MiB a second as plain JSON" in " ".join(advice.assumptions)
    assert explore.advise(rows, "id", rate=5000, work="0.01ms", bandwidth=1e9).partitions == 1


@pytest.mark.parametrize(
    ("day", "clock"),
    [
        (AT.dt.date(), AT.dt.time()),
        (AT.dt.truncate("1d"), AT - AT.dt.truncate("1d")),
        (AT.dt.strftime("%F"), AT.dt.strftime("%T%.3f")),
        (AT.dt.strftime("%Y.%m.%d"), AT.dt.strftime("%-H:%M:%S,%3f")),
    ],
)
def test_a_date_and_a_time_may_be_two_columns(day: pl.Expr, clock: pl.Expr) -> None:
    at_midnight = ORDERS.with_columns(AT - timedelta(seconds=7))
    rows = at_midnight.select("guest", day=day, clock=pl.when(ID >= 5).then(clock))
    assert waits(rows, time=["day", "clock"]) == waits(ORDERS[5:])


def test_a_slider_changes_the_work() -> None:
    playground = explore.advise(ORDERS, "guest", work="5ms").playground()
    playground.sliders["work"].label, playground.sliders["partitions"].value = "20 ms", 3
    slower = explore.advise(ORDERS, "guest", work="20ms")
    assert playground._drawing.value == slower.plot(partitions=3).svg


@pytest.mark.pabal_topic(partitions=12)
def test_a_topic_whose_producers_name_the_partition_is_not_healthy(
    pabal_topic: pabal.Topic,
) -> None:
    pabal_topic.write(ORDERS, key="guest", partition=0)
    advice = explore.advise(pabal_topic, time="at")
    assert advice.key is None and "really has 100% of the records" in advice.recommendation


@pytest.mark.exhaustive
def test_a_long_replay_confirms_the_grown_wait() -> None:
    advice = explore.advise(ORDERS, "shop", work="100ms", partitions=3)
    found = advice.replay(duration="10s", grown=True)
    assert found.predicted.longest_wait == advice.option().grown_wait
    assert found.agrees is True, found
