"""A copy follows its table through changes of the key and of types."""

import itertools
import random
from collections.abc import Sequence

import pytest

from pabal._protocol.records import TopicPartition
from pabal.connect._tasks.blocked_topics import Blocked
from pabal.connect._transforms import ConnectRecord
from python.connect.cases import all_pairs, exhaustive
from python.connect.sinks.targets import SQL, Row, SqlTarget, Target, record

every_database = pytest.mark.parametrize("kind", SQL)
_clock = itertools.count(1)
VALUES = {
    "boolean": True,
    "int32": 7,
    "int64": 2**60 + 1,
    "float32": 0.1,
    "decimal(8,2)": "1.50",
    "text": "007 tea",
    "bytes": "AP8=",
    "date": "2026-01-31",
    "time": "12:00:00",
    "timestamptz": "2026-01-31T12:00:00Z",
    "duration": 1.5,
    "uuid": "6f1c2c1e-5a34-4b3a-9d55-0c8e3b0f7a11",
    "json": '{"a": 1}',
    "int32[]": [1, 2],
}


def sent(row: Row, key: Sequence[str], op: str = "snapshot", **types: str) -> ConnectRecord:
    """Returns a record as a source of pabal sends it."""
    columns = {name: "int32" if isinstance(row[name], int) else "text" for name in row} | types
    headers = {"before": row} if op == "delete" and not key else {}
    value, fields = None if op == "delete" else row, {name: row[name] for name in key} or None
    made = record(value, fields, op=op, columns=columns, position="0/1", **headers)
    return made.replace(timestamp=next(_clock))


def rows_of(version: int, id_column: str, as_text: bool) -> list[Row]:
    ids = [str(n) if as_text else n for n in range(6)]
    return [{id_column: one, "shop": n + version, "version": version} for n, one in enumerate(ids)]


@every_database
@pytest.mark.parametrize("seed", [0, exhaustive(1), exhaustive(2)])
def test_partitions_in_any_order_end_with_the_newest_key(target: SqlTarget, seed: int) -> None:
    keys = [["id"], ["id", "shop"], ["shop"], [], ["number"], ["id"], ["id"]]
    logs: list[list[ConnectRecord]] = [[], [], []]
    for version, key in enumerate(keys):
        is_last = version == len(keys) - 1
        rows = rows_of(version, "number" if "number" in key else "id", as_text=is_last)
        for op in ["snapshot"] if is_last else ["snapshot", "delete"]:
            for row in rows:
                values = repr([row[name] for name in key]).encode()
                logs[sum(values) % 3 if key else 0].append(sent(row, key, op))
    tasks, generator = (
        [target.task(TopicPartition("orders", n)) for n in range(3)],
        random.Random(seed),
    )

    def are_others_behind(at: TopicPartition, timestamp: int) -> bool:
        others = [(one, log) for one, log in zip(tasks, logs, strict=True) if one.partition != at]
        return any(r.timestamp < timestamp for one, log in others for r in log[one.offset :])

    for task in tasks:
        vars(task.sink.context).update(_are_others_behind=are_others_behind, _has_other_tasks=True)
    for _ in range(500):
        task, log = generator.choice(list(zip(tasks, logs, strict=True)))
        if batch := log[task.offset :][: generator.choice([1, 4, 30])]:
            try:
                task.write(*batch)
            except Blocked as blocked:
                assert blocked.is_waiting
                task.offset = task.sink.offsets([task.partition]).get(task.partition, 0)
    assert [task.offset for task in tasks] == list(map(len, logs))
    assert not any(task.rejected for task in tasks)
    copy = [(int(row["id"]), row["shop"], row["version"]) for row in target.rows()]
    assert copy == [(n, n + 6, 6) for n in range(6)]


@every_database
def test_a_new_key_without_deletes_empties_nothing(target: SqlTarget) -> None:
    with pytest.raises(Blocked, match=r"new key \(id, shop\).*change the table's") as raised:
        target.task().write(
            sent({"id": 1, "shop": 1}, ["id"]), sent({"id": 1, "shop": 2}, ["id", "shop"])
        )
    assert not raised.value.is_waiting
    assert target.rows() == [{"id": 1, "shop": 1}]


@pytest.mark.parametrize(("kind", "key"), all_pairs(SQL, [["id", "shop"], ["shop"], []]))
def test_rows_do_not_replace_each_other_in_a_users_table(target: SqlTarget, key: list[str]) -> None:
    target.execute("create table orders (id int primary key, shop int)")
    rows = [{"id": 1, "shop": 1}, {"id": 1, "shop": 2}]
    with pytest.raises(Blocked, match=r"equal in the key \(id\) of table orders"):
        target.task().write(*(sent(row, key) for row in rows))
    assert target.rows() == rows[:1]
    target.task(key=["id"]).write(sent(rows[1], key))
    assert target.rows() == rows[1:]


@pytest.mark.parametrize(
    ("kind", "old"), all_pairs(SQL, ["boolean", "int64", "float32", "bytes", "timestamptz", "json"])
)
def test_a_column_takes_the_rows_of_any_new_type(target: SqlTarget, old: str) -> None:
    news = {f"c{index}": new for index, new in enumerate(VALUES) if new != "bytes"}
    task = target.task()
    before, olds = dict.fromkeys(news, VALUES[old]), dict.fromkeys(news, old)
    after = {column: VALUES[new] for column, new in news.items()}
    task.write(sent(before, [], **olds))
    task.write(sent(before, [], "delete", **olds), *[sent(after, [], **news)] * 2)
    task.write(sent(after, [], "delete", **news))
    assert task.rejected == {}
    assert len(target.rows()) == 1


@every_database
def test_deletes_without_a_key_are_applied_in_order_and_in_bulk(target: SqlTarget) -> None:
    rows = [{"id": n, "note": None if n % 2 else "a"} for n in range(300)]
    task = target.task()
    task.write(sent(rows[0], [], "delete"), *(sent(row, []) for row in [*rows, *rows[:2]]))
    task.write(
        *(sent(row, [], "delete") for row in [*rows[:200], rows[1], {"id": 200, "note": "A"}])
    )
    assert target.ids() == [0, *range(200, 300)]


@pytest.mark.parametrize("kind", ["mysql"])
@pytest.mark.parametrize("count", [1, 100])
def test_mysql_deletes_the_very_row(target: SqlTarget, count: int) -> None:
    target.execute("create table orders (n int, name varchar(9), part float, doc json)")
    row, types = {"part": 0.1, "doc": "[1]"}, {"part": "float32", "doc": "json"}
    task = target.task()
    for op, names in (("insert", ["Ann", "ann ", "ann"]), ("delete", ["ann"])):
        rows = [row | {"n": n, "name": name} for name in names for n in range(count)]
        task.write(*(sent(one, [], op, **types) for one in rows))
    assert sorted(row["name"] for row in target.rows()) == ["Ann"] * count + ["ann "] * count


@every_database
def test_a_new_row_without_its_unchanged_columns_is_a_problem(target: SqlTarget) -> None:
    task = target.task()
    task.write(record({"id": 1, "doc": "long"}, {"id": 1}, op="insert"))
    for number in (1, 2, 2, 3):
        task.write(record({"id": number}, {"id": number}, op="update", unchanged=["doc"]))
    assert "its row 2 lacks the large values" in task.sink.status()["problems"]["orders"]
    task.write(record({"id": 2, "doc": "long"}, {"id": 2}), record(None, {"id": 3}, op="delete"))
    assert task.sink.status() == {}


@every_database
@pytest.mark.parametrize(("kind_of_key", "value"), [("text", "A4"), ("float64", 2.5)])
def test_a_key_is_widened_and_indexes_stay(
    target: SqlTarget, kind_of_key: str, value: object
) -> None:
    task = target.task()
    task.write(sent({"id": 1, "shop": 1}, ["id"]))
    target.execute("create unique index shops on orders (shop)")
    rows = [{"id": value, "shop": 2}, {"id": value, "shop": 1}]
    task.write(*(sent(row, ["id"], id=kind_of_key) for row in rows))
    assert list(task.rejected) == [2]
    assert {row["shop"]: row["id"] for row in target.read()} == {1: type(value)(1), 2: value}


@pytest.mark.parametrize("kind", ["postgres", "parquet", "delta"])
def test_bytes_in_a_column_of_text_are_refused(target: SqlTarget) -> None:
    task = target.task()
    task.write(sent({"id": 1, "photo": "none"}, ["id"]))
    row = sent({"id": 1, "photo": "AP8="}, ["id"], photo="bytes")
    with pytest.raises(Blocked, match="column photo is text, but the source sends bytes"):
        task.write(row)
    target.task(types={"photo": "text"}).write(row)
    assert "AP8=" in [row["photo"] for row in target.rows()]


@every_database
def test_a_key_is_renamed_only_in_its_case(target: SqlTarget) -> None:
    task = target.task()
    task.write(*(sent({"id": 1}, ["id"], op) for op in ("insert", "delete")))
    task.write(sent({"ID": 1}, ["ID"]))
    assert [row.get("ID") or row["id"] for row in target.read()] == [1]


@pytest.mark.parametrize("kind", ["delta", "iceberg", "delta-s3"])
def test_a_lake_is_written_again_for_a_wider_type(target: Target) -> None:
    task = target.task()
    old = {"id": 1, "cups": 2, "price": "1.50", "day": "2026-01-31", "Note": "a"}
    new = {"id": 2, "cups": "many", "price": "0.125", "day": "2026-01-31T12:00:00", "note": "b"}
    task.write(sent(old, ["id"], price="decimal(8,2)", day="date"))
    task.write(sent(new, ["id"], price="decimal(9,3)", day="timestamp"))
    task.write(sent(old | {"id": 3}, ["id"], price="decimal(8,2)", day="date"))
    assert [list(map(str, map(row.get, old))) for row in target.rows()] == [
        ["1", "2", "1.500", "2026-01-31 00:00:00", "a"],
        ["2", "many", "0.125", "2026-01-31 12:00:00", "b"],
        ["3", "2", "1.500", "2026-01-31 00:00:00", "a"],
    ]
    task.write(sent({"id": 4, "price": "free"}, ["id"]))
    assert (target.task().offset, target.ids(), task.rejected) == (4, [1, 2, 3, 4], {})


@pytest.mark.parametrize("kind", ["delta", "iceberg"])
def test_a_lake_is_not_written_again_if_it_would_round(target: Target) -> None:
    task = target.task()
    task.write(sent({"id": 2**60 + 1}, [], id="int64"))
    with pytest.raises(Blocked, match="column id cannot become double"):
        task.write(sent({"id": 0.5}, [], id="float64"))
    assert target.ids() == [2**60 + 1]


@pytest.mark.parametrize("kind", ["delta", "iceberg"])
def test_rows_that_come_while_a_lake_is_written_again_stay(
    target: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    task, rival = target.task(), target.task(TopicPartition("orders", 1))
    task.write(sent({"id": 1, "cups": 1}, ["id"]))
    replace = task.sink._replace

    def replace_late(*arguments: object) -> None:
        if rival.offset == 0:
            rival.write(sent({"id": 2, "cups": 2}, ["id"]))
        replace(*arguments)

    monkeypatch.setattr(task.sink, "_replace", replace_late)
    task.write(sent({"id": 3, "cups": "many"}, ["id"]))
    assert [row["cups"] for row in target.rows()] == ["1", "2", "many"]


@pytest.mark.parametrize("kind", [*SQL, "parquet"])
def test_no_row_is_rejected_for_a_value_of_its_own_type(target: Target) -> None:
    values = {
        "timestamptz": ("2026-01-31T12:00:00Z", "infinity"),
        "date": ("2026-01-31", "0044-03-15 BC"),
        "decimal(8,2)": ("1.50", "NaN"),
        "float64": (0.1, "NaN"),
        "int32[]": ([1], [[1, 2], [3, 4]]),
        "json[]": (["1"], ['"\\u0000"']),
    }
    types = {f"c{index}": kind for index, kind in enumerate(values)}
    task = target.task()
    for number in (0, 1):
        row = {column: values[kind][number] for column, kind in types.items()}
        task.write(sent({"id": number, **row}, ["id"], **types))
    assert task.rejected == {}


@pytest.mark.parametrize("kind", ["mysql"])
def test_mysql_deletes_many_keys_at_a_time(target: SqlTarget) -> None:
    rows, key = [{"id": n // 2, "side%": "ab"[n % 2]} for n in range(300)], ["id", "side%"]
    task = target.task()
    task.write(*(sent(row, key) for row in rows))
    task.write(*(sent(row, key, "delete") for row in rows[1:-1]))
    assert target.rows() == [rows[0], rows[-1]]
