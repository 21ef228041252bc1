"""The sinks for Parquet, Delta and Iceberg."""

from __future__ import annotations

import os
from datetime import date, datetime, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest

from pabal._protocol.records import TopicPartition
from pabal.connect._sinks import lakes
from pabal.connect._sinks.arrow_rows import RowReader
from pabal.connect._sinks.targets import Fenced
from python.connect.cases import all_pairs
from python.connect.sinks.targets import (
    COLUMNAR,
    DeltaTarget,
    IcebergTarget,
    Target,
    debezium,
    numbered,
    record,
)

every_lake = pytest.mark.parametrize("kind", COLUMNAR)
only_parquet = pytest.mark.parametrize("kind", ["parquet"])


@every_lake
def test_changes_become_a_typed_log(target: Target) -> None:
    types = {"id": "int32", "price": "decimal(8,2)", "day": "date", "at": "timestamptz"}
    types |= {"local": "timestamp", "image": "bytes", "tags": "text[]", "a.b": "float32"}
    row = {"id": 1, "price": "0.50", "day": "2026-01-31", "at": "2026-01-31T12:30:00Z"}
    row |= {"local": "2026-01-31T12:30:00", "image": "AP8=", "tags": ["a", None], "a.b": 0.5}
    task = target.task()
    task.write({"id": 0})
    task.write(
        record(row, {"id": 1}, op="insert", columns=types),
        record({"id": 2}, {"id": 2}, op="update", columns=types, unchanged='["image"]'),
        record(None, {"id": 3}, op="delete", columns=types),
    )
    task.write(debezium("d", {"id": 4}, None))
    rows = sorted(target.read(), key=lambda found: found["id"])
    moment = datetime(2026, 1, 31, 12, 30, tzinfo=timezone.utc)
    assert rows[1] == {
        **row,
        "price": Decimal("0.50"),
        "day": date(2026, 1, 31),
        "at": moment,
        "local": moment.replace(tzinfo=None),
        "image": b"\0\xff",
        "_topic": "orders",
        "_partition": 0,
        "_offset": 1,
        "_timestamp": datetime.fromtimestamp(0, timezone.utc),
        "_key": '{"id":1}',
        "_op": "insert",
        "_unchanged": None,
    }
    assert [found["_op"] for found in rows] == [None, "insert", "update", "delete", "delete"]
    assert rows[2]["_unchanged"] == '["image"]'


@every_lake
def test_a_new_task_keeps_the_types_and_adds_columns(target: Target) -> None:
    target.task().write({"id": 1, "price": 2.5, "note": None})
    task = target.task()
    task.write({"id": "x"}, {"ID": 5}, {"id": 2, "price": 3, "note": {"a": [1]}, "_key": True})
    assert repr(target.rows()[1]) == repr(
        {"id": 2, "price": 3.0, "note": '{"a":[1]}', "_key_": True}
    )
    assert task.rejected == {
        1: "column id has the type int64, which cannot hold 'x'",
        2: "the names of columns id and ID differ only in case",
    }


@only_parquet
def test_parquet_widens_a_column_within_a_file(target: Target) -> None:
    task = target.task()
    task.write(*({"id": number, "price": 2} for number in range(1500)), {"id": 1500, "price": 2.5})
    task.write(record({"id": 1501, "price": "free"}, op="insert", columns={"price": "text"}))
    assert [row["price"] for row in target.rows()] == [2.0] * 1500 + [2.5, "free"]


@only_parquet
def test_raw_parquet_takes_any_bytes(target: Target) -> None:
    target.task(format="raw", compression="zstd").write(record(b"\xff", b"\0", trace=b"7"), None)
    assert [(row["key"], row["value"], row["headers"]) for row in target.read()] == [
        (b"\0", b"\xff", [{"key": "trace", "value": b"7"}]),
        (None, None, []),
    ]
    assert target.task().offset == 2


@only_parquet
def test_records_are_read_alike_with_and_without_python(
    target: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    types = {"i": "int64", "f": "float64", "s": "text", "b": "boolean", "d": "decimal(8,2)"}
    types |= {"t": "date", "x": "bytes", "l": "int64[]"}
    texts = 'null true 1 -0.0 1.0 0.30000000000000004 1e999 NaN 9223372036854775808 "" "1" "0.555"'
    texts += ' "2026-01-31" "AP8=" "\\u0000" "\\ud800" "__debezium_unavailable_value" [] [null] {}'
    records = [record(f'{{"{name}":{text}}}') for name in types for text in texts.split()]
    records += map(record, ['{"i":1,"i":2}', '{"i":\n1}', '{"i":1}\n{"i":2}', "{}", "null", "[]"])
    records += [record(None, key) for key in ('{"i":1}', "tea", b"\xff", None)]
    records += [record("{}", op="other"), record("{}", unchanged="x"), record(None, before="{}")]
    records += [record("{}").replace(timestamp=2**62), record('{"i":1}\0}')]
    monkeypatch.setattr("pabal.connect._sinks.arrow_rows._CHUNK_RECORDS", 1)

    def written(topic: str) -> tuple[list[Any], list[int]]:
        task = target.task(TopicPartition(topic, 0), types=types)
        task.write(dict.fromkeys(types), *records)
        rows = [row | {"_topic": None, "f": str(abs(row["f"] or 0))} for row in target.read(topic)]
        return rows, list(task.rejected)

    def refuse(*_: object) -> None:
        raise ValueError

    native = written("native")
    monkeypatch.setattr(RowReader, "_add_plain", refuse)
    monkeypatch.setattr(RowReader, "_add_opened", lambda _, __, decoded: decoded)
    assert native == written("python")


@only_parquet
def test_usual_records_are_not_decoded_in_python(
    target: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    task = target.task()
    task.write({"id": 0, "note": "x"})
    monkeypatch.delattr(RowReader, "_add_opened")
    task.write({"note": {"a": [1]}, "id": 1, "new": None}, record(None, {"id": 2}))
    task.write(record({"id": 3, "day": "2026-01-31"}, op="insert", columns={"day": "date"}))
    assert target.ids() == [0, 1, 2, 3]


@pytest.mark.parametrize(
    ("kind", "step"), all_pairs(["iceberg", "delta", "delta-s3"], ["create", "append"])
)
def test_a_rival_commits_after_the_offsets_were_compared(target: Target, step: str) -> None:
    def overtaken(partition: int, rival_partition: int, number: int) -> None:
        task = target.task(TopicPartition("orders", partition))
        rival = target.task(TopicPartition("orders", rival_partition))
        method = step if number == 1 else "append"

        def after_rival(*arguments: object) -> None:
            delattr(task.sink, method)
            rival.write({"id": number})
            getattr(task.sink, method)(*arguments)

        setattr(task.sink, method, after_rival)
        task.write({"id": -number})

    for number in (1, 2):
        with pytest.raises(Fenced):
            overtaken(0, 0, number)
    overtaken(0, 1, 3)
    assert target.ids() == [-3, 1, 2, 3]


USERS_SCHEMA = pa.schema(
    [pa.field("id", pa.int32(), nullable=False), ("place", pa.struct({"city": pa.string()}))]
)
USERS_ROWS = [{"id": 1, "place": {"city": "Seoul"}}, {"id": None}, {"id": 2**40}]


@pytest.mark.parametrize("kind", ["delta"])
def test_a_users_delta_table_keeps_its_offsets_through_maintenance(target: DeltaTarget) -> None:
    from deltalake import DeltaTable

    path = target.config["path"].format(topic="orders")
    DeltaTable.create(path, USERS_SCHEMA).alter.add_constraint({"lucky": "id <> 13"})
    task = target.task()
    task.write(*USERS_ROWS)
    task.write(*numbered([12, 13, 14]))
    target.table().optimize.compact()
    target.table().create_checkpoint()
    assert (target.ids(), sorted(task.rejected)) == ([1, 12, 14], [1, 2, 4])
    assert target.rows()[0] == USERS_ROWS[0]
    assert target.task().offset == 6


@pytest.mark.parametrize("kind", ["iceberg"])
def test_a_users_iceberg_table_keeps_its_offsets_through_maintenance(target: IcebergTarget) -> None:
    with target.catalog() as catalog:
        catalog.create_namespace("shop")
        table = catalog.create_table("shop.orders", USERS_SCHEMA)
        task = target.task()
        task.write(*USERS_ROWS)
        written = table.refresh().current_snapshot().snapshot_id
        table.overwrite(table.scan().to_arrow())
        table.maintenance.expire_snapshots().by_id(written).commit()
    assert "commit.retry.num-retries" not in table.properties
    assert (target.rows(), sorted(task.rejected)) == (USERS_ROWS[:1], [1, 2])
    assert target.task().offset == 3


@pytest.mark.parametrize("kind", ["delta", "iceberg"])
def test_a_commit_to_a_disk_is_synced(
    target: Target, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced = set()
    monkeypatch.setattr(os, "fsync", lambda file: synced.add(os.fstat(file).st_ino))
    task = target.task(mode="upsert")
    for value in ({"id": 1, "price": 1}, {"id": 1, "price": 1.5}, None):
        task.write(record(value, {"id": 1}))
        folder = tmp_path / target.kind
        assert {path.stat().st_ino for path in (folder, *folder.rglob("*"))} <= synced
