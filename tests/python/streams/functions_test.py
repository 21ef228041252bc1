"""Steps that call a function for each row or batch."""

from __future__ import annotations

import asyncio
import functools
import logging
import queue
import re
import threading
from collections.abc import Callable, Iterator
from datetime import datetime, timezone
from typing import Any, TypedDict

import pandas
import polars
import pyarrow
import pyarrow.compute
import pytest
from google.protobuf.type_pb2 import EnumValue

from pabal import Cluster
from pabal.schemas import AvroDeserializer, AvroSerializer, ProtobufDeserializer, ProtobufSerializer
from pabal.serializers import RegistryUnavailableError, json_serializer
from pabal.streams import Context, Stream, Streams, TestDriver, col
from pabal.streams._functions import slow
from python.streams.orders import Invoice, Order, Run, orders


def invoice(order: Order) -> Invoice:
    return Invoice(order.item, 6 / order.amount)


def totals(rows: list[Any]) -> list[object]:
    return [row["total"] for row in rows]


def amounts(rows: list[Any]) -> list[object]:
    return [row["amount"] for row in rows]


def test_an_exception_costs_its_row_only() -> None:
    run = Run(lambda rows: rows.map(invoice))
    assert totals(run.results(*orders(1, 0, 3))) == [6, 2]
    assert run.reasons() == [(1, "", "ZeroDivisionError", "division by zero")]
    assert run.failures[0].step == "map(invoice)"
    assert re.findall(r", in (\w+)", run.failures[0].trace) == ["invoice"]


def test_a_result_of_the_wrong_type_names_its_field() -> None:
    values = {1: Invoice("tea", "much"), 2: Invoice("tea", 2), 3: None}  # type: ignore[arg-type]
    run = Run(lambda rows: rows.map(lambda order: values[order.amount], returns=Invoice))
    assert totals(run.results(*orders(1, 2, 3, 4))) == [2]
    assert run.reasons() == [
        (0, "total", "TypeError", "expected float, got str"),
        (2, "", "TypeError", "expected Invoice, got None"),
        (3, "", "KeyError", "4"),
    ]


def test_a_row_that_cannot_become_an_object_fails() -> None:
    run = Run(lambda rows: rows.map(str.upper, returns=str), str)
    assert run.results("tea", None, "cup") == ["TEA", "CUP"]
    assert run.reasons() == [(1, "value", "TypeError", "expected str, got a null")]


def test_none_is_no_result_if_the_annotation_allows_it() -> None:
    def odd(order: Order) -> int | None:
        return order.amount if order.amount % 2 else None

    run = Run(lambda rows: rows.map(odd))
    assert (run.results(*orders(1, 2, 3)), run.failures) == ([1, 3], [])


def test_the_annotation_of_the_parameter_decides_what_it_gets() -> None:
    seen: list[object] = []

    def as_dict(row: dict[str, Any]) -> None:
        seen.append(row)

    def as_invoice(row: Invoice) -> None:
        seen.append(row)

    def build(rows: Stream[Order]) -> object:
        priced = rows.peek(seen.append).peek(as_dict).select("item", total=col("amount"))
        return priced.peek(seen.append).peek(as_invoice)

    assert Run(build).results(Order("tea", 2)) == [{"item": "tea", "total": 2}]
    assert seen == [
        Order("tea", 2),
        {"item": "tea", "amount": 2},
        {"item": "tea", "total": 2},
        Invoice("tea", 2),
    ]


def test_classes_partial_functions_and_callable_objects_are_functions() -> None:
    class Twice:
        def __call__(self, number: int) -> int:
            return 2 * number

    def add(more: int, number: int) -> int:
        return number + more

    run = Run(lambda rows: rows.map(int).map(Twice()).map(functools.partial(add, 1)), str)
    assert run.results("20") == [41]


def test_filter_keeps_the_columns_of_a_record() -> None:
    run = Run(lambda rows: rows.filter(lambda order: 6 // order.amount > 2))
    run.send("in", b'{"amount": 1, "item": "tea", "more": 0}', *orders(0, 6))
    assert [x.data for x in run.read_records("out")] == [b'{"item":"tea","amount":1}']
    assert [each.offset for each in run.failures] == [1]


def test_a_row_of_flat_map_has_all_its_results_or_none() -> None:
    def countdown(order: Order) -> Iterator[int]:
        yield from range(order.amount, 0, -1)
        if order.amount == 3:
            raise ValueError("too many")
        if order.amount == 4:
            yield "none"  # type: ignore[misc]

    run = Run(lambda rows: rows.flat_map(countdown))
    assert run.results(*orders(2, 3, 0, 4, 1)) == [2, 1, 1]
    assert [each.offset for each in run.failures] == [1, 3]


def test_flat_map_does_not_take_a_text_apart() -> None:
    run = Run(lambda rows: rows.flat_map(lambda line: line, returns=str), str)
    assert run.results("tea") == []
    assert run.failures[0].message == "expected a list or an iterator of results, got str"


def test_the_context_describes_the_record() -> None:
    contexts: list[Context] = []

    def note(order: Order, context: Context) -> None:
        contexts.append(context)
        context.call_later(1)

    run = Run(lambda rows: rows.peek(note))
    run.send("in", *orders(1))
    run.send("in", *orders(1), key="k", at="2026-01-01T09:00", headers={"a": "b" * 99, "n": None})
    plain, full = contexts
    assert (plain.key, plain.headers) == (None, [])
    assert (full.key, full.topic, full.partition, full.offset) == (b"k", "in", 0, 1)
    assert full.timestamp == datetime(2026, 1, 1, 9, tzinfo=timezone.utc)
    assert full.headers == [("a", b"b" * 99), ("n", None)]
    assert "call_later() needs a key: use it in group_by" in run.failures[0].message


def returns_nothing(order: Order) -> None: ...
def returns_many(order: Order) -> Iterator[int]:
    yield 1


def takes_invoices(row: Invoice) -> int:
    return 1


def returns_unheard(order: Order) -> Unheard: ...  # type: ignore[name-defined]  # noqa: F821
async def is_async(order: Order) -> int:
    return 1


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda x: x.map("item"), "map() needs a function, not str"),
        (lambda x: x.map(lambda order: 1), "map(<lambda>): the type of the results is unknown"),
        (lambda x: x.map(returns_nothing), "returns None; for its effects, use peek()"),
        (lambda x: x.map(returns_many), "returns Iterator[int]; for several results of a row"),
        (lambda x: x.map(returns_unheard), "map(returns_unheard): the annotation 'Unheard'"),
        (lambda x: x.map(invoice, returns=complex), "map(invoice): the type complex is not"),
        (lambda x: x.map(takes_invoices), "not of the type Invoice: there is no column 'total'"),
        (lambda x: x.map(is_async), "the function is async, which only map_async() allows"),
        (lambda x: x.map(invoice, processes=-1), "processes"),
        (lambda x: x.peek(lambda: 1), "peek(<lambda>): the function must take (row), not ()"),
        (lambda x: x.peek(lambda a, b: 1), "a second parameter must be annotated with Context"),
        (lambda x: x.flat_map(invoice), "must return a list or an iterator, not Invoice"),
        (lambda x: x.map_batches(invoice), "annotate the function's parameter with polars"),
        (lambda x: x.map_async(invoice), "the function is not async; use map()"),
        (lambda x: x.map_async(is_async, at_once=0), "at_once"),
        (lambda x: x.map_async(is_async, timeout=0), "timeout must be more than 0"),
    ],
)
def test_a_function_that_does_not_fit_is_refused(
    build: Callable[[Any], object], message: str
) -> None:
    with pytest.raises((TypeError, ValueError), match=re.escape(message)):
        build(Streams("shop").stream("in", Order))


@pytest.mark.parametrize("error", [KeyboardInterrupt, SystemExit, RegistryUnavailableError])
@pytest.mark.parametrize("step", ["map", "map_batches", "map_async"])
def test_some_exceptions_stop_the_test_and_skip_no_row(
    step: str, error: type[BaseException]
) -> None:
    def for_map(order: Order) -> Order:
        raise error

    def for_map_batches(batch: pyarrow.Table) -> pyarrow.Table:
        raise error

    async def for_map_async(order: Order) -> Order:
        raise error

    function = {"map": for_map, "map_batches": for_map_batches, "map_async": for_map_async}[step]
    run = Run(lambda rows: getattr(rows, step)(function))
    with pytest.raises(error):
        run.results(*orders(1, 2))
    assert run.failures == []


def with_polars(batch: polars.DataFrame) -> polars.DataFrame:
    return batch.with_columns(polars.col("amount") * 2)


def with_pandas(batch: pandas.DataFrame) -> pandas.DataFrame:
    return batch.assign(amount=batch["amount"] * 2)[["amount", "item"]]


def with_table(batch: pyarrow.Table) -> pyarrow.Table:
    return batch.set_column(1, "amount", pyarrow.compute.multiply(batch["amount"], 2))


def with_batch(batch: pyarrow.RecordBatch) -> pyarrow.RecordBatch:
    assert isinstance(batch, pyarrow.RecordBatch)
    return with_table(batch)


@pytest.mark.parametrize("function", [with_polars, with_pandas, with_table, with_batch])
def test_a_batch_is_a_table_of_the_annotated_library(function: Callable[[Any], Any]) -> None:
    run = Run(lambda rows: rows.map_batches(function))
    assert run.results(*orders(1, 2)) == [{"item": "tea", "amount": n} for n in (2, 4)]


def test_a_batch_is_halved_until_the_bad_row_is_alone() -> None:
    sizes = []

    def check(batch: polars.DataFrame) -> polars.DataFrame:
        sizes.append(len(batch))
        if 5 in batch["amount"]:
            raise ValueError("five")
        return batch

    run = Run(lambda rows: rows.map_batches(check))
    assert amounts(run.results(*orders(*range(8)))) == [0, 1, 2, 3, 4, 6, 7]
    assert run.reasons() == [(5, "", "ValueError", "five")]
    assert sizes == [8, 4, 4, 2, 1, 1, 2]


def test_results_keep_their_keys_if_their_number_differs() -> None:
    def repeat(batch: polars.DataFrame) -> polars.DataFrame:
        return batch[[row for row, n in enumerate(batch["amount"]) for _ in range(n)]]

    run = Run(lambda rows: rows.map_batches(repeat))
    run.send_many("in", [Order("a", 1), Order("b", 0), Order("c", 3), Order("d", 1)], key="item")
    assert [(x.key, x.value["item"]) for x in run.read_records("out")] == [(x, x) for x in "acccd"]


def sorted_polars(batch: polars.DataFrame) -> polars.DataFrame:
    return batch.sort("amount").with_columns(polars.col("amount") * 2)


def sorted_pandas(batch: pandas.DataFrame) -> pandas.DataFrame:
    return with_pandas(batch.sort_values("amount", ignore_index=True))


def sorted_table(batch: pyarrow.Table) -> pyarrow.Table:
    return with_table(batch.sort_by("amount"))


def grouped(batch: polars.DataFrame) -> polars.DataFrame:
    return batch.group_by("item").agg(polars.col("amount").sum() * 2)


@pytest.mark.parametrize("function", [sorted_polars, sorted_pandas, sorted_table, grouped])
def test_results_keep_their_keys_if_their_order_differs(function: Callable[[Any], Any]) -> None:
    sent = [Order(f"item{n}", n * 7 % 11) for n in range(20)]
    run = Run(lambda rows: rows.map_batches(function))
    run.send_many("in", sent, key="item")
    assert [(x.key, x.value) for x in run.read_records("out")] == [
        (one.item, {"item": one.item, "amount": 2 * one.amount}) for one in sent
    ]


def test_a_function_that_only_changes_values_gets_one_batch() -> None:
    sizes = []

    def capped(batch: polars.DataFrame) -> polars.DataFrame:
        sizes.append(len(batch))
        return batch.with_columns(polars.col("amount").clip(0, 1))

    assert amounts(Run(lambda rows: rows.map_batches(capped)).results(*orders(1, 2, 1))) == [1] * 3
    assert sizes == [3]


def test_other_columns_of_a_batch_need_returns() -> None:
    def price(batch: polars.DataFrame) -> polars.DataFrame:
        return batch.select("item", total=polars.col("amount") / 2)

    assert totals(
        Run(lambda rows: rows.map_batches(price, returns=Invoice)).results(*orders(3))
    ) == [1.5]
    run = Run(lambda rows: rows.map_batches(price))
    assert run.results(*orders(1, 2)) == []
    message = "the result has the columns item, total; expected item, amount. Pass returns="
    assert [each.message[: len(message)] for each in run.failures] == [message] * 2


def test_the_result_of_a_batch_must_be_a_table() -> None:
    def count(batch: polars.DataFrame) -> int:
        return len(batch)

    run = Run(lambda rows: rows.map_batches(count))
    assert run.results(*orders(1)) == []
    assert run.failures[0].message == "expected a table of polars, pandas or pyarrow, got int"


def test_async_calls_overlap_up_to_a_limit_and_keep_their_order() -> None:
    waiting: list[asyncio.Future[None]] = []
    running: set[int] = set()
    most = 0

    async def look_up(order: Order, context: Context) -> int:
        nonlocal most
        running.add(order.amount)
        most = max(most, len(running))
        waiting.append(turn := asyncio.get_running_loop().create_future())
        if len(waiting) == 3:
            while waiting:
                waiting.pop().set_result(None)
        await turn
        running.remove(order.amount)
        return order.amount + (context.offset or 0)

    run = Run(lambda rows: rows.map_async(look_up, at_once=3))
    assert run.results(*orders(10, 20, 30, 40, 50, 60)) == [10, 21, 32, 43, 54, 65]
    assert most == 3


def test_an_async_call_that_fails_or_hangs_costs_its_row() -> None:
    async def look_up(order: Order) -> int:
        if order.amount == 1:
            await asyncio.Event().wait()
        if order.amount == 2:
            raise asyncio.CancelledError
        return 6 // order.amount

    run = Run(lambda rows: rows.map_async(look_up, timeout=0.2))
    assert run.results(*orders(0, 1, 2, 3)) == [2]
    names = ["ZeroDivisionError", "TimeoutError", "CancelledError"]
    assert [each.exception for each in run.failures] == names
    assert run.failures[1].message == "the call took longer than its timeout of 0.2 s"


def test_the_event_loop_serves_all_batches_and_ends_with_its_test() -> None:
    threads = set()

    async def note(order: Order) -> Order:
        threads.add(threading.current_thread())
        return order

    run = Run(lambda rows: rows.map_async(note))
    assert len(run.results(*orders(1)) + run.results(*orders(2))) == 2
    del run
    (thread,) = threads
    thread.join(60)
    assert not thread.is_alive()


@pytest.mark.parametrize("step", ["map", "map_async"])
def test_a_slow_function_is_reported_with_its_line(
    step: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    reported = threading.Event()
    emit = caplog.handler.emit

    def note(record: logging.LogRecord) -> None:
        emit(record)  # First, so that the text is there when the function returns.
        if re.search(r"it is in \w*stuck, at line \d+ of .*functions_test.py", record.getMessage()):
            reported.set()

    def stuck(order: Order) -> bool:
        return reported.wait(60)

    async def async_stuck(order: Order) -> bool:
        return await asyncio.to_thread(reported.wait, 60)

    monkeypatch.setattr(slow, "_FIRST_REPORT", 0)
    monkeypatch.setattr(caplog.handler, "emit", note)
    run = Run(lambda rows: getattr(rows, step)(stuck if step == "map" else async_stuck))
    assert run.results(*orders(1)) == [True]
    assert re.search(rf"{step}\(\w*stuck\) has been running for \d+ s on one batch", caplog.text)


def test_a_thread_of_an_application_keeps_its_local_values(pabal_cluster: Cluster) -> None:
    local = threading.local()
    seen: queue.SimpleQueue[int] = queue.SimpleQueue()

    async def same(line: str) -> str:
        return line

    def count(line: str) -> None:
        local.count = getattr(local, "count", 0) + 1
        seen.put(local.count)

    shop = Streams("local-values")
    shop.stream("local-lines", str).map_async(same).peek(count)
    with pabal_cluster.producer() as producer:
        producer.send("local-lines", b"first").result()
        with shop.start(pabal_cluster):
            assert seen.get(timeout=60) == 1
            producer.send("local-lines", b"second").result()
            assert seen.get(timeout=60) == 2


def avro(name: str, **fields: str) -> dict[str, object]:
    return {
        "type": "record",
        "name": name,
        "fields": [{"name": field, "type": kind} for field, kind in fields.items()],
    }


def written(test: TestDriver) -> list[bytes]:
    return [record.data or b"" for record in test.read_records("out")]


def test_avro_is_read_and_written() -> None:
    order, bill = avro("O", item="string", amount="long"), avro("I", item="string", total="double")
    failures: list[Any] = []
    shop = Streams("shop", on_error=failures.append)
    rows = shop.stream("in", Order, value_deserializer=AvroDeserializer(order))
    rows.map(invoice).to("out", value_serializer=AvroSerializer(bill, schema_id=1))
    test = TestDriver(shop)
    test.send("in", b"\xff", AvroSerializer(order)({"item": "tea", "amount": 3}))
    read = AvroDeserializer(schemas={1: bill})
    assert [read(data) for data in written(test)] == [{"item": "tea", "total": 2}]
    assert [(each.step, each.offset) for each in failures] == [("from(in)", 0)]


def test_protobuf_is_read_and_written() -> None:
    class Choice(TypedDict):
        name: str
        number: int

    shop = Streams("shop")
    rows = shop.stream("in", Choice, value_deserializer=ProtobufDeserializer(EnumValue))
    rows.with_columns(col("number") + 1).to("out", value_serializer=ProtobufSerializer(EnumValue))
    test = TestDriver(shop)
    test.send("in", EnumValue(name="tea", number=1).SerializeToString())
    assert written(test) == [EnumValue(name="tea", number=2).SerializeToString()]


@pytest.mark.parametrize(
    ("serializer", "data"),
    [(json_serializer, b'{"item":"tea","amount":1}'), (lambda order: order.item.encode(), b"tea")],
)
def test_a_serializer_gets_dicts_or_objects(serializer: Any, data: bytes) -> None:
    shop = Streams("shop")
    shop.stream("in", Order).to("out", value_serializer=serializer)
    test = TestDriver(shop)
    test.send("in", *orders(1))
    assert written(test) == [data]
