"""The core writes and reads JSON as Python does, and its caches change no record."""

import contextlib
import dataclasses
import gc
import json
import math
import random
import sys
import threading
import uuid
import warnings
from collections.abc import Iterable
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Annotated

import pydantic
import pytest

from pabal import _core, serializers
from pabal._client.serializing.json_writing import number_of, to_json
from pabal._rows.layout import layout_of
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._row import METADATA
from pabal.tables._writing import chunks
from pabal.tables._writing.topic_schemas import TopicSchemas
from support import random_rows
from support.random_rows import typed
from support.seed import SEED, seeds


def outcome(call, *arguments):
    """Return the result or the error of a call, and its warnings."""
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        try:
            result = call(*arguments)
        except (TypeError, ValueError, OverflowError, AttributeError, RecursionError) as error:
            # A row may have several faults, which need not be found in the same order.
            place, is_of_row, _ = str(error).partition(" to orders: ")
            result = None if is_of_row else type(error), place
    return result, sorted({str(warning.message) for warning in seen})


def records_by_python(rows, options):
    recipe = chunks.Recipe("orders", **options)
    records = (chunks._record(recipe, index, row, None, None) for index, row in enumerate(rows))
    return [(value, key, time, headers) for value, key, time, _, headers in records]


def records_by_core(rows, options):
    return [
        (value, chunk.keys[at], chunk.timestamps[at] if chunk.timestamps else -1, chunk.headers)
        for mixed in chunks.chunks_of_values(rows, chunks.Recipe("orders", **options))
        for chunk in mixed.uniform_parts()
        for at, value in enumerate(chunk.values)
    ]


def options_of_write(dice):
    options = {"key": dice.choice([None, "id", "id", ["id", "at"], lambda row: type(row).__name__])}
    if dice.random() < 0.15:
        options["key_serializer"] = "json"
    return options


@pytest.mark.parametrize("seed", seeds(3, of=60, first=SEED))
def test_rows_become_the_same_records(seed):
    dice = random.Random(seed)
    for _ in range(120):
        rows, options = random_rows.rows(dice, 25), options_of_write(dice)
        if dice.random() < 0.2:
            times = [0, 1_800_000_000_000, datetime(2026, 1, 1), date(2026, 1, 1), "2026-01-01"]
            times = [*times * 20, -1, 2**63, True, 1.5, None]
            rows = [row | {"at": dice.choice(times)} for row in rows if type(row) is dict]
            options["timestamp"] = "at"
        assert outcome(records_by_core, rows, options) == outcome(records_by_python, rows, options)


@pytest.mark.parametrize("seed", seeds(2, of=40, first=SEED))
def test_plain_values_are_written_as_by_pythons_encoder(seed):
    dice = random.Random(seed)
    for _ in range(1500):
        row = {random_rows.text(dice): [make(dice)] for make in random_rows.PLAIN}
        expected = json.dumps(row, ensure_ascii=False, separators=(",", ":"))
        assert serializers.json_serializer(row).decode() == to_json(row) == expected


SEOUL = datetime(2027, 1, 5, 9, tzinfo=timezone(timedelta(hours=9)))


@pytest.mark.parametrize(
    ("value", "sent", "written", "in_a_change"),
    [
        (SEOUL, '"2027-01-05T09:00:00+09:00"', '"2027-01-05T00:00:00Z"', '"2027-01-05T00:00:00Z"'),
        (random_rows.Pair(1, 2), "[1,2]", '{"id":1,"at":2}', "[1,2]"),
        (math.inf, ValueError, '"Infinity"', '"Infinity"'),
        (math.nan, "null", "null", '"NaN"'),
        (number_of("9.50"), "9.5", "9.50", "9.50"),
        (random_rows.Labelled.TEA, '"tea"', '"TEA"', '"tea"'),
        (random_rows.Size.SINCE, '"2026-01-01"', '"2026-01-01"', TypeError),
        (b"1", *['"MQ=="'] * 3),
        (timedelta(seconds=1.5), *["1.5"] * 3),
        (Decimal("1E+3"), *['"1000"'] * 3),
        ({None: 1, 2.5: 2, date.min: 3}, *['{"null":1,"2.5":2,"0001-01-01":3}'] * 3),
        ({1}, *[TypeError] * 3),
    ],
)
def test_each_writer_keeps_its_spelling(value, sent, written, in_a_change):
    writers = [
        lambda row: _core.bytes_of(row, "value").decode(),
        lambda row: records_by_core([row, row], {})[1][0].decode(),
        to_json,
    ]
    for write, expected in zip(writers, [sent, written, in_a_change], strict=True):
        if isinstance(expected, str):
            assert write({"a": value}) == f'{{"a":{expected}}}'
        else:
            with pytest.raises(expected):
                write({"a": value})


@pytest.mark.parametrize("seed", seeds(2, of=100, first=SEED))
def test_the_parser_agrees_with_pythons(seed):
    dice, refused = random.Random(seed), []
    parse = _core.with_json_shortcut(lambda data: refused.append(data) or json.loads(data))
    for data in filter(None, (random_rows.stored_value(dice) for _ in range(6000))):
        expected = outcome(lambda data=data: typed(json.loads(data)))
        assert outcome(lambda data=data: typed(parse(data))) == expected, data
    assert 500 < len(refused) < 4000


@pytest.mark.parametrize("seed", seeds(2, of=40, first=SEED))
def test_stored_records_become_the_same_rows(cluster, seed):
    dice, topic = random.Random(seed), cluster.create_topic("orders", 3, replace=True)
    keys = [None, b"", b"ann", "민수".encode(), b"\xff", b"\0\1", b"\1a", b"7", b'{"id":1}']
    headers = [
        *([], [], [("a", b"1")], [("a", b"2")], [("a", None), ("차", b"")], [("\0", b"")]),
        *([("pabal.types", b'"string"')], [("pabal.types", b"{}")], [("__value_schema_id", b"")]),
    ]
    with cluster.producer() as producer:
        for number in range(3000):
            value, key = random_rows.stored_value(dice), dice.choice(keys)
            own = dice.choice(headers)
            producer.send(topic, value, key=key, headers=own, timestamp=number // 3)
    with cluster.consumer(topic) as consumer:
        records = sorted(consumer.read(), key=lambda at: (at.timestamp, at.partition, at.offset))

    def fields(rows):
        return [[typed(getattr(row, f.name)) for f in dataclasses.fields(row)] for row in rows]

    expected = fields(RowDecoder({}).rows(records))
    assert fields(topic.read()) == expected
    assert fields(topic.wait_for(len(records))) == expected


@pytest.mark.parametrize("seed", seeds(1, of=20, first=SEED))
def test_lists_and_iterators_store_the_same(cluster, seed):
    dice = random.Random(seed)

    def stored(rows, options):
        topic = cluster.create_topic("orders", 4, replace=True)
        topic.write(rows, headers={"from": "till"}, **options)
        with cluster.consumer(topic) as consumer:
            records = sorted(consumer.read(), key=lambda at: (at.key or b"", at.value or b""))
        return [(at.key and at.partition, at.key, at.value, at.headers) for at in records]

    for _ in range(12):
        rows = random_rows.rows(dice, 40)
        options = options_of_write(dice)
        whole, streamed = outcome(stored, rows, options), outcome(stored, iter(rows), options)
        if isinstance(whole[0], list):
            assert streamed == whole
        else:
            assert streamed[0][1].startswith(whole[0][1])


@pytest.mark.parametrize(
    "row",
    [
        {"id": "ann", "cups": [1, 2.5, None], "shop": {"city": "서울", "open": True}},
        {"id": 7, "at": datetime.now(UTC), "of": uuid.uuid4(), "sum": Decimal("9.50")},
        {"id": 7, "missing": float("nan"), "size": random_rows.Size.LARGE, "offset": 2**70},
        *(kind(id="ann", at=date.min) for kind in random_rows.CLASSES),
    ],
    ids=lambda row: type(row).__name__,
)
def test_python_sees_only_the_first_row_of_a_usual_shape(row, monkeypatch):
    seen, record = [], chunks._record
    monkeypatch.setattr(chunks, "_record", lambda *given: seen.append(given) or record(*given))
    assert len(records_by_core([row] * 100, {"key": "id"})) == 100
    assert len(seen) == 1


@pytest.mark.parametrize("given", [list, iter])
@pytest.mark.parametrize("partitioner", ["sticky", lambda *_: 0], ids=["core", "python"])
def test_rows_of_changing_types_keep_their_own_headers(cluster, given, partitioner):
    topic = cluster.create_topic("orders", 1, replace=True)
    values = [date.min, None, Decimal("1.5"), Decimal("1.50"), b"odd", None, date.max] * 2
    rows = [{"id": number, "of": value} for number, value in enumerate(values)]
    topic.write(given(rows), key="id", headers={"from": "till"}, partitioner=partitioner)
    assert [row.headers for row in topic] == [
        [("from", b"till"), *headers, ("pabal.key", b'{"id":null}')]
        for *_, headers in records_by_python(rows, {})
    ]
    assert len(list(chunks.chunks_of_values(rows, chunks.Recipe("orders")))) == 1


def test_the_collector_stays_on_and_gets_the_rows(cluster):
    topic = cluster.create_topic("orders", 1, replace=True)
    topic.write([{"n": n} for n in range(3)])
    rows = topic.read(lambda _: gc.isenabled())
    assert [gc.is_tracked(row) and gc.is_tracked(row.headers) for row in rows] == [True] * 3
    seen = []
    with pytest.raises(ZeroDivisionError):
        topic.read(lambda row: seen.append(row) or 1 / (2 - row["n"]))
    assert list(map(gc.is_tracked, seen)) == [True] * 3


def test_rows_share_nothing_that_can_be_changed(cluster):
    topic = cluster.create_topic("orders", 1, replace=True)
    topic.write([{"tags": []}] * 2, headers={"from": "till"})
    first, second = topic.read()
    first.headers.clear()
    first["tags"].append(1)
    assert (second.headers["from"], second["tags"]) == (b"till", [])


@pytest.mark.parametrize("other", [1, date.min, b"odd"])
def test_a_model_is_dumped_once(other):
    class Lazy(pydantic.BaseModel):
        items: Annotated[Iterable[int], pydantic.PlainSerializer(list)]
        other: object

    def rows():
        return [Lazy(items=[1, 2], other=other), {"in": Lazy(items=[3], other=1), "other": other}]

    written = [value for value, *_ in records_by_core(rows() + rows(), {})]
    sent = [
        serializers.json_serializer(rows()[0].model_dump(mode="json")),
        _core.bytes_of(rows()[1], "value"),
    ]
    for first, second in (written[:2], written[2:], sent):
        assert (json.loads(first)["items"], json.loads(second)["in"]["items"]) == ([1, 2], [3])


@pytest.mark.parametrize(
    "names",
    [METADATA, ("topic", *METADATA, "value"), ("_topic", "_partition", "_offset")],
    ids=["frame", "dump", "sink"],
)
def test_a_later_row_of_a_topic_or_a_sink_is_refused(names):
    rows = [{"a": 1}, dict.fromkeys(reversed(names[1:])), dict.fromkeys(names)]
    with pytest.raises(ValueError, match=r"index 2 .*would become values"):
        list(chunks.chunks_of_values(rows, chunks.Recipe("orders", schemas=TopicSchemas("orders"))))


def test_the_callers_texts_do_not_grow():
    text = "é" * len(__name__)
    size = sys.getsizeof(text)
    records_by_core([{"id": text}] * 2, {"key": "id"})
    serializers.json_serializer({"id": text})
    assert sys.getsizeof(text) == size


def test_a_function_for_the_key_is_called_once_for_each_row():
    numbers = iter(range(9))
    rows = [{"a": 1}, {"a": 2}, {"a": date.min}, {"a": b"odd"}, {"a": date.max}]
    records = records_by_core(rows, {"key": lambda _: next(numbers)})
    assert [key for _, key, _, _ in records] == [b"0", b"1", b"2", b"3", b"4"]


def test_a_row_that_changes_itself_while_it_is_written_does_no_harm():
    @dataclasses.dataclass(init=False)
    class Clearing:
        number: int

        def __getattr__(self, name):
            if name != "number":
                raise AttributeError(name)
            inner.clear()
            items.clear()
            gc.collect()
            return 1

    items = [Clearing(), "x" * 100]
    inner = {"a": items, "b": "y" * 100}
    with pytest.raises(RuntimeError, match="changed size"):
        serializers.json_serializer({"inner": inner})


@pytest.mark.parametrize("other", [1, random_rows.Size.SINCE], ids=["plain", "enum"])
def test_the_key_and_the_headers_fit_a_row_that_another_thread_changes(other):
    row, stop = {"other": other, "id": "0"}, threading.Event()

    def change():
        while not stop.is_set():
            for value in ("1", date.max, 2):
                row["id"] = value
                row["extra"] = [value]
                del row["extra"]

    interval, thread, records = sys.getswitchinterval(), threading.Thread(target=change), []
    sys.setswitchinterval(1e-5)
    thread.start()
    try:
        while len(records) < 5000:
            with contextlib.suppress(RuntimeError):  # Python's error for a dict that has grown.
                records += records_by_core([row] * 50, {"key": "id"})
    finally:
        stop.set()
        thread.join()
        sys.setswitchinterval(interval)
    for value, key, _, headers in records:
        assert str(json.loads(value)["id"]) == key.decode()
        assert ("id" in layout_of(headers).columns) == (key == b"9999-12-31")
