"""Targets with foreign keys and collations of their own, and targets that lose their rows."""

import random
import uuid
from typing import Any

import pytest

from pabal import Cluster
from pabal._protocol.records import TopicPartition
from pabal.connect import Worker
from pabal.connect._tasks.blocked_topics import Blocked
from pabal.connect._transforms import ConnectRecord
from python.connect.sinks.targets import SQL, Row, ServerTarget, SqlTarget, Task, record

every_database = pytest.mark.parametrize("kind", SQL)
servers = pytest.mark.parametrize("kind", ["postgres", "mysql"])
only_postgres = pytest.mark.parametrize("kind", ["postgres"])
ITEMS = TopicPartition("items", 0)
IGNORING_CASE = {
    "postgres": "text collate any_case",
    "mysql": "varchar(20) collate utf8mb4_general_ci",
    "sqlite": "text collate nocase",
    "duckdb": "varchar collate nocase",
}


def change(row: Row, op: str = "insert", key: str | None = "id") -> ConnectRecord:
    """Returns a record as a database source sends it."""
    columns = {name: "text" if isinstance(row[name], str) else "int32" for name in row}
    value, before = (None, {} if key else {"before": row}) if op == "delete" else (row, {})
    fields = {key: row[key]} if key else None
    return record(value, fields, op=op, columns=columns, position="0/1", **before)


def create_family(target: SqlTarget, rule: str, **settings: object) -> tuple[Task, Task]:
    target.execute("create table orders (id int primary key, code int unique)")
    reference = f"foreign key (code) references orders (code) {rule}"
    target.execute(f"create table items (id int primary key, code int, {reference})")
    orders, items = target.task(**settings), target.task(ITEMS, **settings)
    orders.write(change({"id": 0, "code": 0}))
    items.write(change({"id": 0, "code": 0}))
    return orders, items


@servers
@pytest.mark.parametrize("action", ["cascade", "set null"])
def test_topics_in_any_order_give_equal_copies_despite_cascades(
    target: SqlTarget, action: str
) -> None:
    tasks = create_family(target, f"on delete {action} on update {action}")
    orders, items = {0: 0}, {0: 0}  # The code of each id.
    logs: list[list[ConnectRecord]] = [[], []]
    choose = random.Random(1).choice
    for number in range(1, 80):
        order = choose(range(3))
        code = choose([one for one in range(4) if one not in orders.values()])
        children = [item for item in items if items[item] == orders.get(order)]
        if order in orders and choose([True, False]):
            logs[0].append(change({"id": order, "code": orders.pop(order)}, "delete"))
            logs[1] += [change({"id": one, "code": items.pop(one)}, "delete") for one in children]
        else:
            orders[order] = code
            items |= dict.fromkeys([*children, number], code)
            logs[0].append(change({"id": order, "code": code}))
            logs[1] += [change({"id": one, "code": code}) for one in [*children, number]]
    while any(logs):
        side = choose([0, 1, 1, 1])
        if batch := logs[side][: choose([1, 8])]:
            tasks[side].write(*batch)
            del logs[side][: len(batch)]
    for table, model in (("orders", orders), ("items", items)):
        assert {row["id"]: row["code"] for row in target.read(table)} == model
    assert [task.rejected for task in tasks] == [{}, {}]


@servers
def test_a_delete_cascades_to_a_table_that_no_sink_writes(target: SqlTarget) -> None:
    orders, _ = create_family(target, "")
    target.execute("drop table items")
    reference = "foreign key (id) references orders (id) on delete cascade"
    target.execute(f"create table notes (id int, {reference})")
    target.execute("insert into notes values (0)")
    orders.write(change({"id": 0}, "delete"))
    assert target.read("notes") == []


@servers
def test_a_delete_does_not_cascade_to_a_table_that_a_program_feeds(target: SqlTarget) -> None:
    orders, _ = create_family(target, "on delete cascade")
    reference = "foreign key (shop) references orders (id) on delete cascade"
    target.execute(f"create table totals (shop int primary key, n int, {reference})")
    orders.sink.context.topic_ids["totals"] = "id"
    orders.write(change({"id": 1, "code": 1}), change({"id": 1}, "delete"))
    target.task(TopicPartition("totals", 0)).write(group({"shop": 0}, 1))
    with pytest.raises(Blocked, match="deletes in table orders cascade to items"):
        orders.write(change({"id": 0}, "delete"))
    assert len(target.read("totals")) == 1


@servers
def test_only_an_update_that_cascades_stops_its_topic(target: SqlTarget) -> None:
    orders, _ = create_family(target, "on update cascade")
    target.execute(
        "create table notes (id int primary key, foreign key (id) references orders (id))"
    )
    orders.write(change({"id": 0, "code": 0}), change({"id": 1, "code": 1}))
    orders.write(change({"id": 1}, "delete"))
    with pytest.raises(Blocked, match="updates in table orders cascade to items"):
        orders.write(change({"id": 0, "code": 5}, "update"))
    assert target.rows("items") == target.rows() == [{"id": 0, "code": 0}]


@pytest.mark.parametrize("kind", ["mysql"])
def test_a_delete_that_cascades_to_another_database_too_is_refused(target: ServerTarget) -> None:
    create_family(target, "on delete cascade")
    notes = f"{target.server.create_database()}.notes"
    reference = f"foreign key (id) references {target.database}.orders (id) on delete cascade"
    target.execute(f"create table {notes} (id int, {reference})")
    target.execute(f"insert into {notes} values (0)")
    with pytest.raises(Blocked, match=f"drop the foreign key of table {notes}"):
        target.task().write(change({"id": 0}, "delete"))
    target.execute(f"drop table {notes}")


@only_postgres
def test_a_trigger_of_the_target_is_not_turned_off(target: SqlTarget) -> None:
    orders, _ = create_family(target, "on delete cascade")
    target.execute(
        "create function keep() returns trigger language plpgsql as 'begin return null; end';"
        "create trigger keep before delete on orders for each row execute function keep()"
    )
    with pytest.raises(Blocked, match='ALTER TABLE orders ENABLE ALWAYS TRIGGER "keep"'):
        orders.write(change({"id": 0}, "delete"))
    assert target.ids() == [0]


@only_postgres
def test_a_role_that_cannot_turn_cascades_off_is_told(target: ServerTarget) -> None:
    role = f"role_{uuid.uuid4().hex}"
    target.execute(
        f"create role {role}; grant all on schema public to {role};"
        f"alter default privileges in schema public grant all on tables to {role}"
    )
    dsn = f"{target.config['dsn']}?options=-crole%3D{role}"
    orders, _ = create_family(target, "on delete cascade", dsn=dsn)
    with pytest.raises(Blocked, match="GRANT SET ON PARAMETER session_replication_role"):
        orders.write(change({"id": 0}, "delete"))


@only_postgres
def test_a_refused_row_makes_the_driver_log_nothing(
    target: SqlTarget, caplog: pytest.LogCaptureFixture
) -> None:
    target.execute("create table orders (id int check (id > 0), note text)")
    task = target.task()
    task.write(*({"id": number, "note": "x" * 50_000} for number in range(90)))
    assert list(task.rejected) == [0]
    assert [one.message for one in caplog.records if one.name.startswith("psycopg")] == []


def create_ignoring_case(target: SqlTarget, constraint: str, **settings: object) -> Task:
    if target.kind == "postgres":
        options = "provider = icu, locale = 'und-u-ks-level2', deterministic = false"
        target.execute(f"create collation any_case ({options})")
    target.execute(f"create table orders (name {IGNORING_CASE[target.kind]} {constraint}, id int)")
    return target.task(**settings)


@every_database
def test_keys_that_a_collation_merges_do_not_replace_each_other(target: SqlTarget) -> None:
    task = create_ignoring_case(target, "primary key")
    task.write(change({"name": "aB3", "id": 1}, key="name"))
    task.write(change({"name": "aB3", "id": 2}, key="name"))
    task.write(change({"name": "Ab3", "id": 3}, key="name"))
    if target.kind != "duckdb":  # Its indexes ignore collations, so it has both rows.
        assert "unless it has a binary collation" in task.rejected.pop(2)
    task.write(change({"name": "Ab3"}, "delete", key="name"), record(None, {"name": "Ab3"}))
    assert (target.rows(), task.rejected) == ([{"name": "aB3", "id": 2}], {})
    task.write(change({"name": "aB3"}, "delete", "name"), change({"name": "AB3"}, key="name"))
    assert [row["name"] for row in target.read()] == ["AB3"]


@pytest.mark.parametrize("kind", ["postgres", "sqlite"])
def test_the_collation_of_a_unique_column_is_named_as_the_cause(target: SqlTarget) -> None:
    task = create_ignoring_case(target, "unique")
    task.write(*(change({"name": name, "id": 1}, key="name") for name in ("Tea", "tea")))
    assert "unless it has a binary collation" in task.rejected[1]


@pytest.mark.parametrize("kind", ["postgres", "mysql", "sqlite"])
def test_a_collation_does_not_merge_plain_records(target: SqlTarget) -> None:
    task = create_ignoring_case(target, "primary key")
    task.write({"name": "aB3", "id": 1}, {"name": "Ab3", "id": 2}, record(None, "AB3"))
    task.write({"name": "aB3", "id": 3})
    assert (target.ids(), list(task.rejected)) == ([3], [1])
    assert "name their columns in the setting key" in task.rejected[1]


@pytest.mark.parametrize("kind", ["postgres", "mysql", "sqlite"])
def test_the_collation_decides_for_plain_records_with_a_chosen_key(target: SqlTarget) -> None:
    task = create_ignoring_case(target, "primary key", key=["name"])
    task.write({"name": "Bob@x", "id": 1})
    task.write(*({"name": name, "id": n} for n, name in enumerate(["bob@x", "BOB@x", "bob@x"])))
    assert target.ids() == [2]
    task.write(record(None, "boB@x"), {"name": "Ann@x", "id": 3}, record(None, {"name": "ann@x"}))
    assert (target.ids(), task.rejected) == ([], {})


@every_database
def test_a_delete_without_a_key_ignores_the_collation(target: SqlTarget) -> None:
    task = create_ignoring_case(target, "")
    task.write(*(change({"name": name, "id": 1}, key=None) for name in ("Ann", "ann")))
    task.write(change({"name": "ann", "id": 1}, "delete", key=None))
    assert target.rows() == [{"name": "Ann", "id": 1}]


def group(key: Row, count: int | None) -> ConnectRecord:
    """Returns the result of a group as a stream program writes it."""
    values = list(key.values())
    single = "\N{SYMBOL FOR NULL}" if values[0] is None else str(values[0])
    columns = {name: "int64" if name == "shop" else "text" for name in key} | {"n": "int64"}
    value = None if count is None else key | {"n": count}
    data = single if len(key) == 1 else values
    return record(value, data, columns=columns, key_columns=list(key))


@every_database
@pytest.mark.parametrize("names", [["shop"], ["shop", "state"]])
def test_groups_with_nulls_equal_a_model(target: SqlTarget, names: list[str]) -> None:
    choose = random.Random(1).choice
    values: dict[str, list[Any]] = {"shop": [*range(150), *[None] * 50], "state": ["None", None]}
    task = target.task()
    task.write(group(dict(zip(names, [0, "None"], strict=False)), 0))
    model: dict[tuple[Any, ...], int | None] = {(0, "None")[: len(names)]: 0}
    for size in (20, 900, 5, 20):
        batch = []
        for number in range(size):
            key, count = (
                {name: choose(values[name]) for name in names},
                choose([number] * 3 + [None]),
            )
            model[tuple(key.values())] = count
            batch.append(group(key, count))
        task.write(*batch)
        rows = sorted(str([row[name] for name in (*names, "n")]) for row in target.read())
        assert rows == sorted(str([*key, n]) for key, n in model.items() if n is not None)
    assert task.rejected == {}


@every_database
@pytest.mark.parametrize("headers", [{"row_key": "[]"}, {"row_key": '["id","start"]'}, {}])
def test_a_primary_key_does_not_merge_different_rows(target: SqlTarget, headers: Row) -> None:
    target.execute("create table orders (id int primary key, start int)")
    rows = [{"id": 1, "start": 0}, {"id": 2, "start": 0}, {"id": 1, "start": 5}]
    records = [record(row, "a" if headers else row, **headers) for row in rows]
    with pytest.raises(Blocked, match=r"equal in the key \(id\) of table orders"):
        target.task().write(*records)
    assert target.rows() == rows[:2]
    target.task(key=["id"]).write(records[2])
    assert target.rows() == [rows[2], rows[1]]


@every_database
def test_a_null_gets_no_number_from_a_users_primary_key(target: SqlTarget) -> None:
    target.execute("create table orders (shop integer primary key, n int)")
    task = target.task()
    task.write(group({"shop": None}, 1))
    assert "make that key a unique constraint" in task.rejected[0]


@pytest.mark.parametrize(("kind", "tasks"), [("postgres", 2), ("mysql", 1), ("sqlite", 1)])
def test_a_copy_that_is_dropped_or_emptied_is_filled_again(
    cluster: Cluster, worker: Worker, target: SqlTarget, tasks: int
) -> None:
    def send(*numbers: int) -> None:
        with cluster.producer() as producer:
            for number in numbers:
                one = change({"id": number})
                place = {"key": one.key, "headers": one.headers, "partition": number % 2}
                producer.send("orders", one.value, **place)
        worker.wait_until_caught_up()

    cluster.create_topic("orders", partitions=2)
    worker.create("copy", {**target.config, "topics": ["orders"], "tasks": tasks})
    send(0, 1)
    for number, statement in ((2, "drop table orders"), (3, "delete from orders")):
        target.execute(statement)
        send(number)
        worker.wait_until_caught_up()  # Another task may have caught up before it was rewound.
        assert target.ids() == list(range(number + 1))


@pytest.mark.parametrize("kind", ["sqlite"])
def test_a_table_that_is_absent_during_a_migration_keeps_its_offsets(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key)")
    task = target.task(create_tables=False)
    task.write(change({"id": 1}))
    target.execute("alter table orders rename to old")
    with pytest.raises(Blocked, match="table orders does not exist"):
        task.write(change({"id": 2}))
    target.execute("alter table old rename to orders")
    assert target.task().offset == 1


@every_database
def test_lost_rows_that_cannot_be_written_again_stop_their_topic(target: SqlTarget) -> None:
    target.execute("create table orders (id int primary key)")
    task = target.task()
    for op in ("insert", "delete", "insert"):
        task.write(change({"id": 1}, op))
    task.write(change({"id": 3}), change({"id": 3}, "delete"))
    target.execute("delete from orders")
    with pytest.raises(Blocked, match="table orders was emptied, so it lacks the earlier rows"):
        target.task().write(change({"id": 2}))
    task.sink.set_offsets({task.partition: task.offset})
    task.write(change({"id": 2}))
    assert target.ids() == [2]
    events = target.task(ITEMS)
    events.write({"id": 1})
    target.execute("drop table items")
    with pytest.raises(Blocked, match="table items was dropped, so it lacks the earlier rows"):
        events.write({"id": 2})
