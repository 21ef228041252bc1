"""Functions with state and timers: process and fold."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, make_dataclass
from datetime import timedelta
from fractions import Fraction
from typing import Any

import pytest

from pabal.streams import Context, Streams, TestDriver, tumbling
from python.streams.orders import Invoice, Order, Run, orders


def by_item(processor: type, **options: Any) -> Run:
    return Run(lambda rows: rows.group_by("item").process(processor, **options))


@dataclass
class Reminder:
    items: int = 0

    def on_record(self, order: Order, context: Context) -> None:
        self.items += order.amount
        context.cancel()
        context.call_at(context.timestamp + timedelta(hours=1))

    def on_time(self, context: Context) -> Iterator[Invoice]:
        yield Invoice(context.key, self.items)
        context.forget()


def test_each_key_has_its_object_and_timers_which_survive_a_crash() -> None:
    run = by_item(Reminder)
    assert run.results(Order("tea", 1), Order("cup", 5)) == []
    run.clock.advance(minutes=30)
    run.send("in", Order("tea", 2))
    run.crash()
    run.clock.advance(minutes=31)
    (record,) = run.read_records("out")
    assert (record.key, record.value) == ("cup", {"item": "cup", "total": 5})
    assert f"{record.timestamp:%H:%M}" == "11:00"
    run.send("in", Order("cup", 1))
    run.clock.advance(hours=2)
    assert run.read("out") == [{"item": "tea", "total": 3}, {"item": "cup", "total": 1}]


def test_a_timer_fires_between_the_rows_of_one_batch() -> None:
    @dataclass
    class Timed(Order):
        at: int

    run = Run(lambda rows: rows.group_by("item").process(Reminder), Timed, time="at")
    run.send("in", Timed("tea", 1, 0), Timed("tea", 2, 1000), Timed("tea", 4, 7_200_000))
    run.finish()
    assert [row["total"] for row in run.read("out")] == [3, 4]


def test_a_row_that_fails_changes_no_state() -> None:
    @dataclass
    class History:
        amounts: list[int] = field(default_factory=list)

        def on_record(self, order: Order, context: Context) -> Iterator[list[int]]:
            self.amounts.append(order.amount)
            yield self.amounts
            if order.amount == 2:
                context.call_later(1)
                raise ValueError("two")
            if order.amount == 3:
                yield 3  # type: ignore[misc]

        def on_time(self) -> Iterator[list[int]]:
            yield []

    run = by_item(History)
    assert run.results(*orders(2, 1, 2, 3, 4)) == [[1], [1, 4]]
    run.finish()
    assert run.read("out") == []
    assert run.reasons() == [
        (0, "", "ValueError", "two"),
        (2, "", "ValueError", "two"),
        (3, "value", "TypeError", "expected list[int], got int"),
    ]


def test_each_result_has_the_values_of_its_moment() -> None:
    @dataclass
    class Count:
        text: str = ""

        def on_record(self, order: Order) -> Count:
            self.text = str(order.amount)
            return self

    assert by_item(Count).results(*orders(*range(100))) == [{"text": str(n)} for n in range(100)]


def test_state_that_cannot_be_stored_names_its_field() -> None:
    @dataclass
    class Half:
        total: int = 0

        def on_record(self, order: Order) -> int:
            self.total += order.amount if order.amount > 1 else Fraction(1, 2)
            return int(self.total)

    run = by_item(Half)
    assert run.results(*orders(2, 1, 1, 3)) == [2, 5]
    assert run.reasons()[0][:3] == (1, "total", "TypeError")
    assert "class Fraction cannot be stored" in run.reasons()[0][3]


@dataclass
class Ticker:
    ticks: int = 0

    def on_record(self, order: Order, context: Context) -> None:
        for delay in (60, 60, 90):
            context.call_later(delay)
        context.cancel(context.timestamp + timedelta(seconds=90))

    def on_time(self, context: Context) -> list[int]:
        self.ticks += 1
        context.call_later(0 if context.key == "stuck" else 60)
        return [self.ticks]


def test_a_timer_may_set_the_next_one_and_the_end_still_comes() -> None:
    run = by_item(Ticker)
    run.send("in", Order("tea", 1), Order("stuck", 1))
    run.clock.advance(seconds=200)
    assert run.read("out") == [1, 2, 3]
    run.finish()
    assert run.read("out") == [4]
    (failure,) = run.failures
    assert failure.message == "a timer that on_time sets must be later than context.timestamp"


def test_the_end_fires_each_key_once_despite_crashes() -> None:
    shop = Streams("shop")
    shop.stream("in", Order).group_by("item").process(Ticker).to("out")
    for seed in range(40):
        test = TestDriver(shop, partitions=3, seed=seed, crashes=True)
        test.send("in", *(Order(str(item), 1) for item in range(20)))
        for tick in (1, 2):
            test.finish()
            assert test.read("out") == [tick] * 20, seed


def test_the_key_of_several_columns_is_a_tuple() -> None:
    @dataclass
    class Echo:
        def on_record(self, order: Order, context: Context) -> str | None:
            if order.amount == 2:
                context.call_later(1)
            if order.amount == 3:
                context.call_at(3)  # type: ignore[arg-type]
            return f"{context.key} {context.offset}"

    run = Run(lambda rows: rows.group_by("item", "amount").process(Echo))
    assert run.results(*orders(2, 3, 1)) == ["('tea', 1) 2"]
    assert [each.message for each in run.failures] == [
        "a timer was set, but the class has no method on_time",
        "the time of a timer must be a datetime, not int",
    ]


def test_a_new_field_of_the_state_gets_its_default() -> None:
    @dataclass
    class Old:
        count: int = 0

        def on_record(self, order: Order) -> str:
            self.count += 1
            return repr(vars(self))

    @dataclass
    class New(Old):
        seen: set[str] = field(default_factory=set)

    def program(processor: type) -> Streams:
        shop = Streams("shop")
        shop.stream("in", Order).group_by("item").process(processor).to("out")
        return shop

    test = TestDriver(program(Old))
    test.send("in", *orders(1))
    test.upgrade(program(New))
    test.send("in", *orders(1))
    assert test.read("out") == ["{'count': 1}", "{'count': 2, 'seen': set()}"]


def with_methods(**methods: Callable[..., object]) -> type:
    return make_dataclass("Counter", [], namespace=methods)


def one_invoice(self: object, order: Order) -> Invoice | None: ...


@pytest.mark.parametrize(
    ("processor", "message"),
    [
        (int, "process() needs a dataclass, whose fields are the state, not int"),
        (Order, "process(Order): the field item needs a default"),
        (with_methods(), "process(Counter): the class needs a method on_record"),
        (with_methods(on_record=lambda self: 1), "must take (self, row, context), not (self)"),
        (with_methods(on_record=lambda self, row: 1), "the type of the results is unknown"),
        (with_methods(on_record=one_invoice, on_time=Ticker.on_time), "not Invoice and int"),
    ],
)
def test_a_class_that_does_not_fit_is_refused(processor: type, message: str) -> None:
    with pytest.raises(TypeError, match=re.escape(message)):
        by_item(processor)


def test_fold_starts_each_key_with_a_copy_and_undoes_a_failed_row() -> None:
    @dataclass
    class Seen:
        amounts: list[int]

    def add(seen: Seen, order: Order) -> Seen:
        seen.amounts.append(order.amount)
        return seen if order.amount else None  # type: ignore[return-value]

    run = Run(lambda rows: rows.group_by("item").fold(Seen([9]), add))
    run.send("in", *orders(1, 0), Order("cup", 2))
    assert len(run.read("out")) == 2
    run.crash()
    assert run.results(Order("tea", 3), Order("cup", 4)) == [
        {"item": "tea", "amounts": [9, 1, 3]},
        {"item": "cup", "amounts": [9, 2, 4]},
    ]
    assert run.reasons() == [(1, "", "TypeError", "expected Seen, got None")]


def test_fold_takes_its_type_from_the_initial_value() -> None:
    def build(rows: Any) -> object:
        windows = rows.group_by("item").window(tumbling(minutes=1))
        return windows.fold("", lambda text, order: text + str(order.amount)).select("value")

    run = Run(build)
    run.send("in", *orders(1, 2))
    run.finish()
    assert run.read("out") == [{"value": "12"}]
    with pytest.raises(TypeError, match=r"fold\(max\): the initial value is invalid: .*got str"):
        Run(lambda rows: rows.group_by("item").fold("", max, returns=int))
