"""For each reader, the latest rows equal PostgreSQL's table, or it says what it cannot know.

`PABAL_REWRITE=1 pytest -m exhaustive` on this file stores new records of Debezium.
"""

import os
from contextlib import closing
from dataclasses import make_dataclass
from datetime import datetime, time
from decimal import Decimal

import duckdb
import polars as pl
import pytest

import pabal
from pabal._base.notices import log_once
from pabal._console.page_request import address
from pabal._rows.unwrapping import Unwrapper
from pabal.explore import advise
from python.connect.change_readers import capture
from python.connect.change_readers.capture import MODES, Orders
from python.connect.samples import QUICK_BROKERS
from python.console.viewer import Viewer, rows_of, text_of
from support.kafka import KafkaMissing
from support.seed import SEED

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")
each_mode = pytest.mark.parametrize("mode", MODES, ids=lambda mode: mode.name)

UNTYPED = ["id", "item", "paid", "note", "counts"]  # JSON shows these without a schema.
LATEST = {"latest": True, "unwrap": True}


@pytest.fixture(
    scope="module", params=["stored", pytest.param("live", marks=pytest.mark.exhaustive)]
)
def debezium(request, tmp_path_factory):
    """A cluster with the topic of each mode, and the rows of the table."""
    with pabal.Cluster(config=QUICK_BROKERS) as cluster:
        if request.param == "stored":
            yield cluster, capture.replay(cluster)
            return
        try:
            rows = capture.run_debezium(cluster, tmp_path_factory.mktemp("debezium"), SEED)
        except KafkaMissing as missing:
            pytest.skip(f"NOT TESTED WITH DEBEZIUM: {missing}")
        if os.environ.get("PABAL_REWRITE"):
            capture.store(cluster, rows)
        yield cluster, rows


@pytest.fixture(autouse=True)
def _fresh_log():
    log_once.cache_clear()


def as_sent(value, mode):
    """Applies the losses that a mode asks of Debezium."""
    match value:
        case list():
            return [as_sent(item, mode) for item in value]
        case Decimal() if mode.decimals in ("string", "double"):
            return f"{value:f}" if mode.decimals == "string" else float(value)
        case datetime(tzinfo=None) | time() if mode.times == "connect":
            return value.replace(microsecond=value.microsecond // 1000 * 1000)
    return value


def by_id(rows, names=None):
    return {row["id"]: {name: row[name] for name in names or row} for row in rows}


def frames(topic, **options):
    options |= {"metadata": False}
    lazy = topic.scan_polars(**options)
    return [
        topic.to_polars(**options).to_dicts(),
        topic.to_arrow(**options).to_pylist(),
        duckdb.sql("select * from lazy").pl().to_dicts(),
        lazy.filter(pl.col("id") > 0).collect().to_dicts(),
    ]


def assert_filters_agree(topic, rows, **options):
    note = next(row["note"] for row in rows if row["note"])
    for where, holds in [
        ("price > 150", lambda row: (row["price"] or 0) > 150),
        ('day >= "2026-01-01"', lambda row: row["day"] and row["day"].year >= 2026),
        (f'note == "{note}"', lambda row: row["note"] == note),
        (pl.col("note") == note, lambda row: row["note"] == note),
    ]:
        assert topic.count(where, **options) == len(list(filter(holds, rows))), where


@each_mode
def test_frames_and_sql_have_the_rows_of_the_table(debezium, mode, caplog):
    cluster, rows = debezium
    topic, names = cluster.topic(mode.topic), None if mode.has_schemas else UNTYPED
    expected = by_id([{name: as_sent(row[name], mode) for name in row} for row in rows], names)
    for frame in frames(topic, **LATEST):
        found = by_id(frame, names)
        if mode.deletes == "drop":
            found = {key: found[key] for key in expected}
        assert found == expected
        assert list(frame[0]) == list(rows[0])
    assert ("found no delete" in caplog.text) == (mode.deletes == "drop")
    assert ("types are unknown" in caplog.text) != mode.has_schemas
    if mode.has_schemas and mode.deletes != "drop":
        assert_filters_agree(topic, rows, **LATEST)
    (row,) = topic.read(key=rows[0]["id"], **LATEST)
    assert (row.key, row["note"]) == (f'{{"id":{rows[0]["id"]}}}', rows[0]["note"])


@pytest.mark.parametrize(
    "mode", [mode for mode in MODES if mode.deletes != "drop"], ids=lambda mode: mode.name
)
def test_envelopes_stay_by_default_and_a_program_agrees(debezium, mode, caplog):
    cluster, rows = debezium
    topic, expected = cluster.topic(mode.topic), by_id(rows, UNTYPED)
    has_envelope = mode.deletes in capture.DELETES[:2]
    for values in (topic.to_polars(latest=True).to_dicts(), topic.read(latest=True).values):
        payloads = [value["payload"] if mode.has_schemas else value for value in values]
        inner = [payload["after"] if has_envelope else payload for payload in payloads]
        assert by_id(inner, UNTYPED) == expected
    assert topic.count(latest=True) == len(rows)
    assert ("unwrap=True" in caplog.text) == (mode.has_schemas or has_envelope)

    kinds = int, str | None, bool | None, str | None, list[int] | None
    program = pabal.streams.Streams("copy")
    program.table("orders", make_dataclass("Order", zip(UNTYPED, kinds, strict=True)))
    driver = pabal.streams.TestDriver(program)
    records = topic.read(value_deserializer="bytes")
    for record in records:
        driver.send("orders", record.value, key=record.key, headers=dict(record.headers))
    table, keys = driver.table("orders"), set(records.keys)
    assert by_id(table[key] for key in keys if key in table) == expected


@each_mode
def test_the_core_unwraps_each_record_as_the_decoder_does(debezium, mode, monkeypatch):
    unwrapper = Unwrapper(None)
    decoded = unwrapper.message
    monkeypatch.setattr(unwrapper, "message", lambda record: pytest.fail(f"declined {record}"))
    with closing(debezium[0].topic(mode.topic)._scan(None, {}).lists()) as lists:
        for stored in lists:
            found = [(record.key, record.value, record.headers) for record in unwrapper(stored)]
            expected = [decoded(record) for record in stored]
            assert [fields[:2] for fields in found] == [fields[:2] for fields in expected]
            for record, (_, value, headers) in zip(found, expected, strict=True):
                assert value is None or record[2] == headers


def test_searches_waits_the_console_and_the_advice_see_the_same_rows(debezium):
    cluster, _ = debezium
    topic = cluster.topic(MODES[0].topic)
    dear = topic.read("price > 150", unwrap=True)
    assert topic.wait_for(len(dear), "price > 150", unwrap=True).values == dear.values
    found = topic.search("price > 150", unwrap=True, limit=None)
    assert sorted(record.offset for record in found) == sorted(row.offset for row in dear)
    assert found[0].value.startswith(b'{"schema"')
    with pytest.raises(ValueError, match="unwrap=True"):
        topic.count("price > 150")

    viewer = Viewer(cluster.console())

    def cells(where, **query):
        page = address("topics", topic.name, "records", where=where, **query)
        tree = viewer.page(page, until=lambda tree: "Searching" not in text_of(tree))
        return sorted(tuple(row[3:5]) for row in rows_of(tree, "records"))

    assert cells("price > 150") == sorted((row.key, row["price"]) for row in dear)
    assert [operation for _, operation in cells('op == "r"', changes="envelopes")] == ["r"] * 6
    page = address("topics", topic.name, "records", dear[0].partition, dear[0].offset)
    assert f'"{dear[0]["price"]}"' in text_of(viewer.page(page))
    assert "id" in str(advise(topic, order="id", rate=10, unwrap=True))


@pytest.mark.parametrize("form", ["pabal", "debezium"])
@pytest.mark.parametrize("converter", ["json", "json_with_schema", "avro"])
def test_the_own_source_with_each_converter(shop, converter, form):
    orders = Orders(shop.database, SEED)
    settings = {"key_converter": converter, "value_converter": converter, "tables": ["orders"]}
    settings |= {"format": form} if form == "debezium" else {}
    settings |= {"registry": shop.cluster.registry().url} if converter == "avro" else {}
    shop.worker.create("shop", shop.source | settings)
    shop.worker.wait_until_caught_up()
    orders.change()
    shop.worker.wait_until_caught_up()
    topic, rows = shop.cluster.topic("shop.public.orders"), orders.rows()
    is_typed = (form, converter) != ("debezium", "json")
    names = list(rows[0]) if is_typed else UNTYPED
    assert topic.count(latest=True) == len(rows)
    for options in [LATEST] if form == "debezium" else [LATEST, {"latest": True}]:
        has_envelope = converter == "json_with_schema" and "unwrap" not in options
        for frame in frames(topic, **options):
            assert by_id(frame, names) == by_id(rows, names)
            assert ("payload" in frame[0]) == has_envelope
        if is_typed:
            assert_filters_agree(topic, rows, **options)
