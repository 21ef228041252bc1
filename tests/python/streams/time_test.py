"""Time without records, odd timestamps, missing keys, and programs that change."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest

from pabal.streams import (
    IncompatibleProgramError,
    PartitionTime,
    Streams,
    TestDriver,
    col,
    record,
    session,
    tumbling,
)

TEN = datetime(2026, 1, 1, 10, tzinfo=timezone.utc)
MINUTE = timedelta(minutes=1)


@dataclass
class Sale:
    shop: str | None = "a"
    amount: int = 1


def revenue(window: Any = None, idle: float = 1, **options: Any) -> Streams:
    program = Streams("shop", dead_letters="dead")
    sales = program.stream("sales", Sale, idle=idle).group_by("shop")
    sales.window(window or tumbling(minutes=5), **options).agg(sum=col("amount").sum()).to("out")
    return program


def sums(test: TestDriver) -> list[int]:
    return [row["sum"] for row in test.read("out")]


@pytest.mark.parametrize("window", [tumbling(minutes=5), session(minutes=5)], ids=repr)
@pytest.mark.parametrize("crashes", [False, True])
@pytest.mark.parametrize("partitions", [1, 4])
def test_a_window_closes_during_a_pause(window: Any, crashes: bool, partitions: int) -> None:
    test = TestDriver(revenue(window), partitions=partitions, now="2026-06-01")
    test.send("sales", Sale(amount=3), at=TEN, partition=0)  # No other partition gets a record.
    for _ in range(4):
        test.clock.advance(minutes=1)
        if crashes:
            test.crash()
    test.clock.advance(seconds=55)
    assert sums(test) == []
    test.clock.advance(seconds=10)
    assert sums(test) == [3]
    test.crash()
    test.clock.advance(days=1)
    assert sums(test) == []


def test_a_slow_partition_keeps_a_window_open() -> None:
    test = TestDriver(revenue(), partitions=2, now="2026-06-01")
    test.send("sales", Sale(amount=1), at=TEN, partition=0)
    test.send("sales", Sale(amount=2), at=TEN + 60 * MINUTE, partition=0)
    test.send("sales", Sale(amount=4), at=TEN, partition=1)
    assert sums(test) == []
    (window,) = test.time().windows
    assert window.closes_at == TEN + 5 * MINUTE
    assert window.held_by == PartitionTime("sales", 1, TEN, "reading")
    test.send("sales", Sale(amount=8), at=TEN + 5 * MINUTE, partition=1)
    assert sums(test) == [5]


def test_a_source_that_delivers_in_bursts_says_so_with_idle() -> None:
    test = TestDriver(revenue(idle=3600), now="2026-06-01")
    test.send("sales", Sale(), at=TEN)
    test.clock.advance(minutes=50)
    test.send("sales", Sale(), at=TEN + MINUTE)
    test.clock.advance(minutes=63)
    assert sums(test) == []
    test.clock.advance(minutes=2)
    assert sums(test) == [2]


def test_a_window_stays_closed_after_a_crash() -> None:
    test = TestDriver(revenue(late="late"), now="2026-06-01")
    test.send("sales", Sale(amount=1), at=TEN)
    test.clock.advance(minutes=6)
    test.crash()
    test.send("sales", Sale(amount=2), at=TEN + MINUTE)
    test.finish()
    assert sums(test) == [1]
    assert test.read("late") == [{"shop": "a", "amount": 2}]


def test_updates_come_before_the_window_closes() -> None:
    test = TestDriver(revenue(emit="updates"))
    test.send("sales", Sale(), Sale())
    test.send("sales", Sale())
    assert sums(test) == [2, 3]
    test.clock.advance(minutes=6)
    assert sums(test) == []


def test_a_record_of_2100_is_a_dead_letter_and_moves_nothing() -> None:
    test = TestDriver(revenue(), now=TEN)
    test.send("sales", Sale(amount=1))
    test.send("sales", Sale(amount=2), at="2100-01-01")
    test.send("sales", Sale(amount=4))
    assert sums(test) == []
    (letter,) = test.read_records("dead")
    assert "ahead of the clock" in str(letter.headers["__streams.errors.message"])
    test.clock.advance(minutes=6)
    assert sums(test) == [5]


def test_a_record_of_1970_has_a_window_unless_it_is_late() -> None:
    test = TestDriver(revenue(late="late"))
    test.send("sales", Sale(amount=1), at=0)
    test.send("sales", Sale(amount=2))
    test.send("sales", Sale(amount=4), at=0)
    (row,) = test.read("out")
    assert (row["window_start"].year, row["sum"]) == (1970, 1)
    assert [row["amount"] for row in test.read("late")] == [4]


def test_a_null_key_is_a_group_but_no_row_of_a_table() -> None:
    program = revenue()
    program.table("prices", int)
    test = TestDriver(program, partitions=2)
    test.send("sales", Sale(None), Sale("a"))
    test.send("prices", 7)
    test.finish()
    assert sums(test) == [1, 1]
    assert len(test.table("prices").scan()) == 0
    assert test.read("dead") == [b"7"]


@pytest.mark.parametrize("with_table", [False, True])
@pytest.mark.parametrize(("how", "kept"), [("inner", 0), ("left", 1)])
def test_a_null_key_matches_nothing(with_table: bool, how: Any, kept: int) -> None:
    program = Streams("shop", dead_letters="dead")
    sales = program.stream("sales", Sale)
    if with_table:
        sales.join(program.table("shops", str), on="shop", how=how).to("out")
    else:
        shops = program.stream("shops", str)
        sales.join(shops, left_on="shop", right_on=record.key, how=how, within=60).to("out")
    test = TestDriver(program, partitions=2)
    test.send("shops", "Main Street", key="")
    test.send("sales", Sale(None))
    test.finish()
    assert test.read("out") == [{"shop": None, "amount": 1, "value": None}] * kept
    assert test.read("dead") == []


def test_a_row_waits_for_its_table() -> None:
    program = Streams("shop")
    program.stream("sales", Sale).join(program.table("shops", str), on="shop", wait=30).to("out")
    test = TestDriver(program, now=TEN)
    test.send("sales", Sale())
    test.clock.advance(seconds=10)
    test.send("shops", "Main Street", key="a", at=TEN)
    test.clock.advance(minutes=1)
    assert [row["value"] for row in test.read("out")] == ["Main Street"]


def test_a_window_behind_a_join_waits_for_the_stream_and_not_for_the_table() -> None:
    program = Streams("shop")
    joined = program.stream("sales", Sale).join(program.table("shops", str), on="shop", how="left")
    joined.group_by("amount").window(tumbling(minutes=5)).agg(n=col("shop").count()).to("out")
    test = TestDriver(program, now=TEN)
    test.send("sales", Sale())
    (window,) = test.time().windows
    assert window.held_by == PartitionTime("sales", 0, TEN, "reading")


def totals(*, name: str | None = None, filtered: bool = False, **aggregates: Any) -> Streams:
    program = Streams("shop")
    sales = program.stream("sales", Sale)
    if filtered:
        program.stream("notes", str).to("all-notes")
        sales = sales.filter(col("amount") > 0)
    sales.group_by("shop").agg(**aggregates, **({"name": name} if name else {})).to("out")
    return program


def test_state_survives_a_new_filter_branch_and_aggregate() -> None:
    test = TestDriver(totals(sum=col("amount").sum()), partitions=3)
    test.send("sales", Sale(amount=5))
    changes = test.upgrade(totals(filtered=True, n=col("amount").count(), sum=col("amount").sum()))
    assert [str(change) for change in changes] == ["sales-by-shop: kept; n starts empty"]
    test.send("sales", Sale(amount=-1), Sale(amount=2))
    test.send("notes", "hello")
    assert test.read("out") == [{"shop": "a", "sum": 5}, {"shop": "a", "n": 1, "sum": 7}]
    assert test.read("all-notes") == ["hello"]


def test_a_changed_type_is_refused_until_the_state_has_another_name() -> None:
    test = TestDriver(totals(sum=col("amount").sum()))
    test.send("sales", Sale(amount=5))
    halves = (col("amount") / 2).sum()
    with pytest.raises(IncompatibleProgramError, match="sales-by-shop would be lost.*name="):
        test.upgrade(totals(sum=halves))
    test.send("sales", Sale(amount=1))
    changes = test.upgrade(totals(name="halves", sum=halves))
    assert [str(change) for change in changes] == ["halves: new", "sales-by-shop: unused"]
    test.send("sales", Sale(amount=1))
    assert sums(test) == [5, 6, 0.5]
