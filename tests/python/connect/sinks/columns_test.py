"""Whether a value fits a column of a SQL sink, and how the sink's own columns grow to hold it."""

from datetime import timedelta
from decimal import Decimal

import pytest

from pabal.connect._transforms import ConnectRecord
from python.connect.sinks.targets import SQL, SqlTarget, record

TYPED = ["postgres", "mysql", "duckdb"]
LONG = "1.234567890123456789"
NOON = '"2026-01-31T12:00:00'
# The databases, a type of SQL, the JSON that it refuses, one that it takes, and that as text.
COLUMNS = [
    (SQL, "bigint", ['"00501"', '" 5"', '"+5"', str(2**63 + 1), LONG], "7.0", "7"),
    (SQL, "double precision", ['"00501"', LONG, str(2**53 + 1), "1e400", "1e-400"], "0.5", "0.5"),
    (TYPED, "bigint", ['"1_0"', '"٣"', "1.0000000000000000001", "1e999999999"], '"-7"', "-7"),
    (TYPED, "float4", ["0.123456789", "16777217", "1e39", "true"], "0.1", "0.1"),
    (TYPED, "decimal(8,2)", ["0.004", '"0.004"', '"007"', "1e6", "true"], "15e-1", "1.50"),
    (TYPED, "date", [NOON + '"', '"today"', '"01/02/2026"'], '"2026-01-31"', "2026-01-31"),
    (TYPED, "timestamp", [NOON + '.0000001"'], NOON + '+09:00"', "2026-01-31 03:00:00"),
    (TYPED, "time", ['"12:00:00+09"', '"12:00:00.0000001"', "1e9"], '"12:30"', "12:30:00"),
    (TYPED, "timestamp(0)", [NOON + '.5"'], NOON + '.000Z"', "2026-01-31 12:00:00"),
    (["postgres", "mysql"], "varchar(2)", ['"ab "', '"abc"'], '"a "', "a "),
    (["postgres", "duckdb"], "interval", ["1e-7", '"0.0000001 seconds"'], "-90", "-00:01:30"),
    (["postgres"], "numeric", ['"00501"'], LONG, LONG),
    (["postgres"], "interval(0)", ["0.5"], '"P1M"', "1 mon"),
    (["postgres"], "interval day", ["3600"], '"P2D"', "2 days"),
    (["postgres"], "timetz(0)", ['"12:00:00.5+01"'], '"12:00+01"', "12:00:00+01"),
    (["postgres"], "cents", ["0.004"], "1", "1.00"),
    (["postgres"], "numeric(8,2)[]", ["[[0.004]]", "[[]]", "1"], "[[1,null]]", "{{1.00,NULL}}"),
    (["postgres"], "money", ["0.004"], "1.5", "$1.50"),
    (["mysql"], "bigint unsigned", ["1.5"], str(2**64 - 1), str(2**64 - 1)),
    (["mysql"], "double(5,2)", ["0.004"], "1.5", "1.50"),
    (["mysql"], "year", ["5"], "2026", "2026"),
    (["mysql"], "enum('a','it''s')", ["1", '"A"'], '"it\'s"', "it's"),
    (["mysql"], "binary(2)", ['"YQ=="'], '"YWI="', "ab"),
    (["duckdb"], "ubigint", ["1.5"], str(2**64 - 1), str(2**64 - 1)),
    (["duckdb"], "int[1]", ["[1.5]", "[1,2]"], "[1]", "[1]"),
    (
        ["duckdb"],
        "struct(a int, b date)",
        ['{"a":1.5}', '{"c":1}'],
        '{"a":1}',
        "{'a': 1, 'b': NULL}",
    ),
    (["duckdb"], "timestamp_ns", [], NOON + '.123456789Z"', "2026-01-31 12:00:00.123456789"),
    (["duckdb"], "text[]", ['[["a"]]'], '["a"]', "[a]"),
    (["sqlite"], "decimal(30,18)", [f'"{LONG}"', '"00501"'], '"9.50"', "9.5"),
]


def declared(number: int, kind: str, value: object) -> ConnectRecord:
    return record({"id": number, "v": value}, {"id": number}, columns={"id": "int64", "v": kind})


def texts(target: SqlTarget, table: str = "orders") -> list[str]:
    text = "char" if target.kind == "mysql" else "text"
    rows = target.execute(f"select cast(v as {text}) as v from {table} order by id")
    return [row["v"] for row in rows]


@pytest.mark.parametrize("kind", SQL)
def test_a_value_is_stored_as_it_is_or_rejected(target: SqlTarget) -> None:
    if target.kind == "postgres":
        target.execute("create domain cents as numeric(8,2)")
    for number, (kinds, sql_type, wrong, right, stored) in enumerate(COLUMNS):
        if target.kind in kinds:
            target.execute(f"create table t{number} (id int, v {sql_type})")
            task = target.task(table=f"t{number}")
            first = task.offset
            task.write(*(f'{{"v":{value}}}' for value in [*wrong, right]))
            assert (sql_type, texts(target, f"t{number}")) == (sql_type, [stored])
            assert list(task.rejected) == list(range(first, first + len(wrong)))


@pytest.mark.parametrize("kind", SQL)
@pytest.mark.parametrize(
    ("types", "keys"),
    [
        ({"a": "text"}, [(b"7", ["7"]), (b"007", ["007"])]),
        ({"a": "decimal"}, [(b"9.5", ["9.50"]), (b"10", ["10"])]),
        (
            {"a": "date", "b": "int64"},
            [(b'["2026-01-31",%d]' % n, ["2026-01-31", n]) for n in (1, 2)],
        ),
    ],
)
def test_the_table_of_a_program_is_kept_by_its_key_columns(
    target: SqlTarget, types: dict[str, str], keys: list[tuple[bytes, list[object]]]
) -> None:
    headers = {"columns": types | {"id": "int64"}, "key_columns": list(types)}
    task = target.task()
    for number, (key, values) in enumerate(keys * 2):
        task.write(record(dict(zip(types, values, strict=True)) | {"id": number}, key, **headers))
    assert target.ids() == [2, 3]
    task.write(record(None, keys[0][0], **headers))
    assert (target.ids(), task.rejected) == ([3], {})


@pytest.mark.parametrize("kind", SQL)
def test_a_string_in_a_variant_stays_a_string(target: SqlTarget) -> None:
    target.task().write(*(declared(n, "variant", v) for n, v in enumerate(['"', "1", 1, [1]])))
    assert texts(target) == ['"\\""', '"1"', "1", "[1]"]


@pytest.mark.parametrize("kind", TYPED)
def test_a_column_of_times_grows_for_those_of_mysql(target: SqlTarget) -> None:
    task = target.task()
    task.write(declared(1, "time", "01:00:00"))
    task.write(declared(2, "time", "30:00:00"), declared(3, "time", "-00:30:00"))
    task.write(declared(4, "time", "02:00:00"))
    assert [text[:8] for text in texts(target)] == ["01:00:00", "30:00:00", "-00:30:0", "02:00:00"]


@pytest.mark.parametrize("kind", SQL)
def test_a_duration_is_an_interval_or_its_seconds(target: SqlTarget) -> None:
    target.task().write(declared(1, "duration", 10**7 + 0.5))
    (row,) = target.rows()
    if target.kind == "duckdb":
        row["v"] = timedelta(row["v"].days, microseconds=row["v"].nanoseconds // 1000)
    assert row["v"] in (timedelta(seconds=10**7 + 0.5), 10**7 + 0.5)


@pytest.mark.parametrize("kind", ["postgres"])
def test_debeziums_microseconds_are_not_taken_for_seconds(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key, v interval)")
    task = target.task()
    task.write(declared(1, "int64", 10**6), declared(2, "text", "PT1S"))
    assert (texts(target), list(task.rejected)) == (["00:00:01"], [0])


@pytest.mark.parametrize("kind", TYPED)
@pytest.mark.parametrize(
    "values",
    [
        [("int64", 2**53 + 1), ("float64", 0.5)],
        [("float64", 0.1 + 0.2), ("decimal", LONG)],
        [("float32", 0.1), ("float64", 0.1 + 0.2)],
    ],
)
def test_widening_keeps_the_stored_digits(
    target: SqlTarget, values: list[tuple[str, object]]
) -> None:
    task = target.task()
    for number, (kind, value) in enumerate(values):
        task.write(declared(number, kind, value))
    assert list(map(Decimal, texts(target))) == [Decimal(str(value)) for _, value in values]


@pytest.mark.parametrize("kind", ["postgres"])
def test_postgresql_gets_columns_for_long_numbers_and_odd_documents(target: SqlTarget) -> None:
    task = target.task()
    task.write({"id": 1, "v": 0.1 + 0.2, "doc": {}})
    task.write(f'{{"id":2,"v":{LONG},"doc":"1"}}', {"id": 3, "doc": ["\0"]})
    assert texts(target) == [str(0.1 + 0.2), LONG, None]
    assert [row["doc"] for row in target.rows()] == [{}, "1", ["\0"]]


@pytest.mark.parametrize("kind", SQL)
def test_a_column_that_only_the_key_has_follows_it_from_numbers_to_texts(target: SqlTarget) -> None:
    headers, task = {"columns": {"cups": "int64"}, "key_columns": ["id"]}, target.task()
    for cups, key in enumerate([20, "020", "tea"]):
        task.write(record({"cups": cups}, {"id": key}, **headers))
    assert task.rejected == {}
    assert {row["id"]: row["cups"] for row in target.read()} == {"20": 0, "020": 1, "tea": 2}


@pytest.mark.parametrize("kind", SQL)
def test_several_dates_that_only_the_key_has_become_texts_at_once(target: SqlTarget) -> None:
    old, new = {"day": "2020-02-28", "since": "1999-12-31"}, {"day": "tea", "since": 20}
    types, task = {"day": "date", "since": "date", "cups": "int64"}, target.task()
    task.write(record(old | {"cups": 1}, old, columns=types, key_columns=list(old)))
    task.write(
        record(None, old, columns=types, key_columns=list(old)),
        record({"cups": 2}, new, columns={"cups": "int64"}, key_columns=list(old)),
    )
    assert task.rejected == {}
    assert target.read() == [new | {"since": "20", "cups": 2}]
