"""The sinks for SQL databases."""

from __future__ import annotations

import random
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal

import psycopg
import pytest

from pabal.connect import ConfigError, SqliteSink
from pabal.connect._transforms import ConnectRecord
from python.connect.databases import PASSWORD
from python.connect.sinks.targets import SQL, Row, SqlTarget, debezium, numbered, record

every_database = pytest.mark.parametrize("kind", SQL)
typed_databases = pytest.mark.parametrize("kind", ["postgres", "mysql", "duckdb"])
only_postgres = pytest.mark.parametrize("kind", ["postgres"])


def keyed(number: int, **fields: object) -> ConnectRecord:
    return record({"id": number, **fields}, {"id": number})


def change(row: Row, types: dict[str, str]) -> ConnectRecord:
    return record(row, {"id": row["id"]}, op="insert", columns={"id": "int32", **types})


@every_database
def test_random_changes_leave_the_table_equal_to_a_model(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key, cups int, note text not null)")
    task, model, generator = target.task(), {}, random.Random(1)
    for size in (1, 30, 1500, 5, 1500):
        batch = []
        for cups in range(size):
            key, choice = {"id": generator.randrange(800)}, generator.random()
            if choice < 0.2:
                model.pop(key["id"], None)
                batch.append(record(None, key, op="delete"))
            elif choice < 0.7 and key["id"] in model:
                model[key["id"]]["cups"] = cups
                batch.append(record(key | {"cups": cups}, key, op="update", unchanged=["note"]))
            else:
                model[key["id"]] = key | {"cups": cups or None, "note": str(choice)}
                batch.append(record(model[key["id"]], key, op="insert"))
        task.write(*batch)
        assert target.rows() == [model[number] for number in sorted(model)]
    assert task.rejected == {}


@every_database
def test_debeziums_envelopes_are_applied(target: SqlTarget) -> None:
    task = target.task()
    task.write(
        *(record(debezium("r", None, {"id": n, "a": 1, "b": "x"}), {"id": n}) for n in (1, 2))
    )
    toasted = {"id": 1, "a": 2, "b": "__debezium_unavailable_value"}
    task.write(
        record(debezium("u", None, toasted), {"id": 1}),
        record(debezium("d", {"id": 2, "a": 0, "b": ""}, None), {"id": 2}),
        record(None, {"id": 2}),
        debezium("t", None, None),
    )
    assert target.rows() == [{"id": 1, "a": 2, "b": "x"}]
    assert task.rejected == {5: "Debezium's operation 't' is not a change of a row"}


@every_database
def test_a_table_without_a_key_loses_one_equal_row_per_delete(target: SqlTarget) -> None:
    types = {"id": "int32", "note": "text", "size": "float32", "doc": "json", "at": "timestamptz"}
    row = {"id": 1, "note": None, "size": 0.1, "doc": '{"a":1}', "at": "2026-01-31T12:30:00Z"}
    task = target.task()
    task.write(*[record(row, op="insert", columns=types)] * 4)
    task.write(record(None, op="delete", before=row), debezium("u", row, row | {"id": 2}), None)
    assert (target.ids(), task.rejected) == ([1, 1, 2], {})


@every_database
def test_a_constraint_refuses_one_row_of_a_thousand(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key, cups int check (cups <> 617))")
    task = target.task()
    task.write(*(keyed(number, cups=number) for number in range(1000)))
    assert list(task.rejected) == [617]
    assert "constraint" in task.rejected[617].lower()
    assert target.ids() == [number for number in range(1000) if number != 617]


@every_database
def test_rows_can_swap_unique_values(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key, seat int unique)")
    task = target.task()
    task.write(keyed(1, seat=1), keyed(2, seat=2))
    task.write(keyed(1, seat=0), keyed(2, seat=1), keyed(1, seat=2), keyed(3, seat=1))
    assert target.rows() == [{"id": 1, "seat": 2}, {"id": 2, "seat": 1}]
    assert list(task.rejected) == [5]


@every_database
def test_columns_are_added_and_widened(target: SqlTarget) -> None:
    task = target.task()
    task.write(record(None, {"id": 9}))
    task.write(keyed(1, price=2, note=None), change({"id": 2, "n": 1}, {"n": "int16"}))
    task.write(keyed(3, price=2.5, note=7))
    task.write(change({"id": 2**40, "n": "many"}, {"id": "int64", "n": "text"}))
    rows = target.rows()
    assert [(row["id"], row["price"], row["note"]) for row in rows] == [
        (1, 2, None),
        (2, None, None),
        (3, 2.5, 7),
        (2**40, None, None),
    ]
    assert (str(rows[1]["n"]), rows[3]["n"]) == ("1", "many")


@typed_databases
def test_values_are_not_bent_to_fit_the_users_table(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key, cups smallint, day date)")
    wrong = [{"cups": 2.5}, {"cups": 70_000}, {"cups": "many"}, {"day": "2026-02-30"}, {"day": 7}]
    task = target.task()
    task.write(
        *(keyed(number, **fields) for number, fields in enumerate(wrong)), keyed(5, cups="3")
    )
    assert sorted(task.rejected) == [0, 1, 2, 3, 4]
    assert target.rows() == [{"id": 5, "cups": 3, "day": None}]


MOMENT = datetime(2026, 1, 31, 12, 30, 0, 250_000, timezone.utc)
# For each type: a value in a change record, and in a database that has the type.
SAMPLES = {
    "boolean": (True, True),
    "int64": (-(2**63), -(2**63)),
    "float64": (0.1 + 0.2, 0.1 + 0.2),
    "decimal(30,2)": ("1234567890123456789012.50", Decimal("1234567890123456789012.50")),
    "bytes": ("AP9c", b"\0\xff\\"),
    "date": ("2026-01-31", date(2026, 1, 31)),
    "timestamp": ("2026-01-31T12:30:00.25", MOMENT.replace(tzinfo=None)),
    "timestamptz": ("2026-01-31T12:30:00.25Z", MOMENT),
    "time": ("12:30:00.25", time(12, 30, 0, 250_000)),
    "text[]": (['a,"{', None, "NULL"], ['a,"{', None, "NULL"]),
    "date[]": (["2026-01-31"], [date(2026, 1, 31)]),
    "int32[]": ([], []),
}


@every_database
def test_declared_types_become_those_of_the_database(target: SqlTarget) -> None:
    types = {kind: kind for kind in SAMPLES}
    sent = {kind: value for kind, (value, _) in SAMPLES.items()}
    expected = {kind: value for kind, (_, value) in SAMPLES.items()}
    as_json = {"text[]": '["a,\\"{",null,"NULL"]', "date[]": '["2026-01-31"]', "int32[]": "[]"}
    if target.kind == "sqlite":
        expected = sent | as_json | {"bytes": expected["bytes"]}
    if target.kind == "mysql":
        since_midnight = timedelta(hours=12.5, seconds=0.25)
        expected |= as_json | {"timestamptz": expected["timestamp"], "time": since_midnight}
    task = target.task()
    task.write(change({"id": 0, **dict.fromkeys(sent)}, types))
    task.write(change({"id": 0, **sent}, types))
    task.write(*(change({"id": number, **sent}, types) for number in range(1, 120)))
    target.execute("alter table orders add column other int")  # Rows are no longer whole.
    task.write(change({"id": 120, **sent}, types))
    assert task.rejected == {}
    assert target.rows() == [{"id": n, **expected, "other": None} for n in range(121)]


@pytest.mark.parametrize("kind", ["postgres", "duckdb"])
def test_special_values_of_postgresql_arrive(target: SqlTarget) -> None:
    types = {"f": "float32", "d": "decimal", "t": "date", "bc": "date", "j": "json", "u": "uuid"}
    row = {"f": "NaN", "d": "NaN", "t": "infinity", "bc": "0044-03-15 BC", "j": "null"}
    row["u"] = str(uuid.UUID(int=7))
    target.task().write(change({"id": 1, **row}, types))
    texts = ", ".join(f"lower(translate({name}::text, '()', '')) as {name}" for name in row)
    assert target.execute(f"select {texts} from orders") == [{n: row[n].lower() for n in row}]


@only_postgres
def test_plain_json_keeps_its_digits_and_documents(target: SqlTarget) -> None:
    task = target.task(types={"price": "decimal"}, table="new schema.{table}")
    task.write(b'{"price":12345678901234567890.12,"doc":{"a":[1]}}', {"price": 1, "doc": "tea"})
    task.write({"note": "a\0b"})
    assert target.execute('select price, doc from "new schema".orders') == [
        {"price": Decimal("12345678901234567890.12"), "doc": {"a": [1]}},
        {"price": 1, "doc": "tea"},
    ]
    assert list(task.rejected) == [2]


@only_postgres
def test_postgresql_fills_identities_and_computed_columns(target: SqlTarget) -> None:
    target.execute(
        "create table orders (id int generated always as identity primary key, cups int,"
        " twice int generated always as (cups * 2) stored)"
    )
    target.task().write(record({"cups": 1}, "7"), keyed(5, cups=2, twice=4))
    assert target.rows() == [{"id": 1, "cups": 1, "twice": 2}, {"id": 5, "cups": 2, "twice": 4}]


@every_database
def test_a_key_that_is_a_single_value_fills_the_named_column(target: SqlTarget) -> None:
    task = target.task(key=["name"], table='it\'s "odd" 100%?')
    names = ["ann", "Ann", "ann ", "1.0", "1.00"]
    task.write(*(record({"id": number}, name) for number, name in enumerate(names)))
    task.write(record({"id": 7}, '"ann"'), record(None, "1.0"), record({"id": 8}))
    assert target.ids('it\'s "odd" 100%?') == [1, 2, 4, 7]
    assert task.rejected == {7: "the record lacks a value for its key (name)"}


@every_database
def test_modes_insert_and_update(target: SqlTarget) -> None:
    task = target.task(mode="insert")
    task.write(keyed(1, cups=1), keyed(1, cups=2), keyed(2), record(None, {"id": 2}), keyed(2))
    assert list(task.rejected) == [1]
    task = target.task(mode="update", deletes=False)
    task.write(keyed(2, cups=5), keyed(3, cups=5), record(None, {"id": 1}))
    assert target.rows() == [{"id": 1, "cups": 1}, {"id": 2, "cups": 5}]


@pytest.mark.parametrize("kind", ["mysql", "sqlite", "duckdb"])
def test_fields_find_columns_of_another_case(target: SqlTarget) -> None:
    task = target.task()
    task.write(keyed(1, cups=1))
    task.write(record({"ID": 1, "Cups": 2}, {"ID": 1}), keyed(2, cups=1, CUPS=2))
    assert target.rows() == [{"id": 1, "cups": 2}]
    assert task.rejected == {2: "the names of two fields differ only in case"}


@only_postgres
def test_missing_tables_and_columns_are_explained(target: SqlTarget) -> None:
    with pytest.raises(ConfigError, match="table orders does not exist: create it, or set create_"):
        target.task(create_tables=False).write({"id": 1})
    task = target.task(alter_tables=False)
    task.write({"id": 1})
    task.write({"id": 2, "cups": 1})
    assert task.rejected[1].startswith("table orders has no column cups: add it")


@every_database
def test_owners_that_write_at_the_same_time_add_each_row_once(target: SqlTarget) -> None:
    target.task().write({"id": 0})
    tasks = [target.task() for _ in range(3)]
    with ThreadPoolExecutor() as pool:
        writes = [pool.submit(task.write, *numbered(range(1, 500))) for task in tasks]
    assert [write.exception() for write in writes].count(None) == 1
    assert not any(task.rejected for task in tasks)
    assert target.ids() == list(range(500))


@only_postgres
def test_a_full_disk_of_the_server_rejects_nothing(target: SqlTarget) -> None:
    target.execute(
        "create function room() returns bool language plpgsql as 'begin raise disk_full; end';"
        "create table orders (id int check (room()))"
    )
    task = target.task()
    with pytest.raises(psycopg.errors.DiskFull):
        task.write({"id": 1})
    assert (task.rejected, target.task().offset) == ({}, 0)


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_a_wrong_password_ends_the_task_and_is_not_shown(target: SqlTarget) -> None:
    with pytest.raises(ConfigError, match="password") as raised:
        target.task(dsn=target.config["dsn"].replace(PASSWORD, "a-wrong-one"))
    assert "a-wrong-one" not in str(raised.value)


@pytest.mark.parametrize("settings", [{"key": "id"}, {"mode": "merge"}, {"key_from": "record_key"}])
def test_wrong_arguments_are_refused(settings: Row) -> None:
    with pytest.raises(ConfigError, match=next(iter(settings))):
        SqliteSink("shop.db", **settings)
