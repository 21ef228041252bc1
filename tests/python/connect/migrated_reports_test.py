"""A program stops before a change of its table that it cannot follow, and goes on after an edit."""

import json
import sqlite3
from contextlib import closing
from dataclasses import dataclass, make_dataclass
from unittest.mock import MagicMock
from uuid import uuid4

import pytest

import pabal
from pabal._rows import announced_columns
from pabal.admin._internal_topics.clients import Clients
from pabal.connect import SqliteSource
from pabal.connect._repair.row_ledger import Ledger
from pabal.connect._repair.table_topics import Origin
from pabal.connect._tasks.source_topics import LiveTopics
from pabal.streams import StreamsError, col, lit, record
from python.streams.live import BROKERS, PATIENCE

COLUMNS = "id integer, shop text, cents integer"
WIDER = "primary key (id, shop)"
TEXT_KEY = "id text, shop text, cents integer, primary key (id)"
THIRTY_MORE = (
    "with recursive n(i) as (select 4 union all select i + 1 from n where i < 33) "
    "insert into sales select i, 'c', 1 from n"
)


@dataclass
class Sale:
    shop: str
    cents: int


class Shop:
    """A table of sales with a source of its own."""

    def __init__(self, cluster, worker, database):
        self.cluster, self.worker, self.database = cluster, worker, database
        self.name = uuid4().hex
        self.sales, self.out = f"{self.name}.sales", f"{self.name}.out"

    def run(self, script):
        self.database.executescript(f"begin; {script}; commit")
        self.worker.wait_until_caught_up(timeout=PATIENCE)

    def rebuild(self, definition, rows="*"):
        self.run(
            f"create table next ({definition}); insert into next select {rows} from sales;"
            "drop table sales; alter table next rename to sales"
        )

    def report(self, read="table", kind=None, **options):
        program = self.cluster.streams(self.name, on_error="stop", application_server="off")
        sales = getattr(program, read)(self.sales, kind, **options)
        sales.group_by("shop").agg(col("cents").sum()).to(self.out)
        return program

    def sums(self):
        rows = self.cluster.topic(self.out).read(latest=True).values
        return {row["shop"]: row["cents"] for row in rows if row}


@pytest.fixture(scope="module")
def worker():
    with pabal.Cluster(config=BROKERS) as cluster, cluster.worker() as started:
        yield cluster, started


@pytest.fixture
def shop(worker, tmp_path):
    path = tmp_path / "shop.db"
    with closing(sqlite3.connect(path, isolation_level=None, timeout=60)) as database:
        database.executescript(f"""
            pragma journal_mode = wal;
            create table sales ({COLUMNS}, primary key (id));
            insert into sales values (1, 'a', 10), (2, 'a', 20), (3, 'b', 5);
        """)
        opened = Shop(*worker, database)
        opened.cluster.create_topic(opened.sales, partitions=2, compact=True)
        opened.worker.create(opened.name, SqliteSource(path, tables=["sales"]))
        opened.worker.wait_until_caught_up(timeout=PATIENCE)
        yield opened
        opened.worker.delete(opened.name)


@pytest.mark.parametrize(
    ("kind", "old", "new"),
    [(None, None, None), (Sale, {"id": int}, {"id": int, "shop": str})],
)
def test_a_table_stops_at_a_new_key(shop, kind, old, new):
    program = shop.report("table", kind, key=old)
    program.run(until="end")
    shop.rebuild(f"{COLUMNS}, {WIDER}")
    shop.run("insert into sales values (1, 'b', 1)")
    with pytest.raises(StreamsError, match=r"key of \S+ is now \(id, shop\) instead of \(id\)"):
        program.run(until="end")
    assert shop.sums() == {"a": 30, "b": 5}
    shop.report("table", kind, key=new).run(until="end")
    assert shop.sums() == {"a": 30, "b": 6}


def test_a_table_stops_at_the_deletes_that_come_before_the_new_key(shop):
    shop.rebuild(f"{COLUMNS}, {WIDER}")
    with shop.cluster.consumer(shop.sales, auto_offset_reset="earliest") as consumer:
        records = [one for one in consumer.read(timeout=PATIENCE) if b"shop" not in one.key]
    shop.sales = shop.cluster.create_topic(f"{shop.name}.partly", compact=True).name

    def copy(records):
        with shop.cluster.producer() as producer:
            for one in records:
                producer.send(shop.sales, one.value, key=one.key, headers=one.headers)

    copy(one for one in records if one.value)
    program = shop.report()
    program.run(until="end")
    copy(one for one in records if not one.value)
    with pytest.raises(StreamsError, match=r"is now \(id, shop\)"):
        program.run(until="end")
    assert shop.sums() == {"a": 30, "b": 5}


def test_an_empty_table_with_a_key_replaces_one_without(shop):
    with shop.cluster.admin() as admin:
        admin.alter_configs("topic", shop.sales, {"cleanup.policy": "delete"})
    shop.rebuild(COLUMNS)
    shop.run("delete from sales where id = 1")
    with pytest.raises(ValueError, match="its records have no keys"):
        shop.report()
    shop.run(f"drop table sales; create table sales ({COLUMNS}, {WIDER})")
    program = shop.report()
    program.run(until="end")
    shop.run("insert into sales values (1, 'c', 7)")
    program.run(until="end")
    assert shop.sums() == {"c": 7}


def test_a_program_knows_a_column_that_an_empty_table_has_got(shop):
    shop.run("delete from sales; alter table sales drop cents")
    shop.run("alter table sales add price integer")
    program = shop.cluster.streams(shop.name, on_error="stop", application_server="off")
    program.table(shop.sales).group_by("shop").agg(cents=col("price").sum()).to(shop.out)
    shop.run("insert into sales values (1, 'c', 7)")
    program.run(until="end")
    assert shop.sums() == {"c": 7}


def test_a_table_follows_a_key_that_has_come_back(shop):
    program = shop.report()
    for key in (WIDER, "primary key (cents)", "primary key (id)"):
        shop.rebuild(f"{COLUMNS}, {key}", "id, shop, cents + 1")
    program.run(until="end")
    assert shop.sums() == {"a": 36, "b": 8}


@pytest.mark.parametrize(
    "definition", [f"{COLUMNS}, {WIDER}", "id text primary key, shop text, cents integer"]
)
def test_a_stream_does_not_count_rows_again_that_get_another_key(shop, definition):
    shop.rebuild(definition)
    shop.run("insert into sales values (4, 'b', 1)")
    shop.report("stream").run(until="end")
    assert shop.sums() == {"a": 30, "b": 6}


def test_a_stream_does_not_count_them_after_a_crash_that_follows_the_deletes(shop, monkeypatch):
    def crash(_):
        monkeypatch.undo()
        raise ConnectionError("the process ends here")

    monkeypatch.setattr(Ledger, "kept", crash)
    shop.rebuild(f"{COLUMNS}, {WIDER}")
    assert Ledger.kept is not crash
    # The rows that the next repair finds are new again.
    shop.rebuild(f"{COLUMNS}, {WIDER}", "4, 'b', 1 union select *")
    shop.report("stream").run(until="end")
    assert shop.sums() == {"a": 30, "b": 6}


def test_a_new_key_is_forgotten_when_its_topic_is_deleted():
    task, claims = MagicMock(), {"rekeyed db.sales sales"}
    task.storage.clients.has_topic.return_value = False
    topics = LiveTopics(task, claims, {})
    topics.replacement(Origin("sales", "db.sales"), is_live=False, request=None)
    assert not claims


def test_a_source_with_transforms_withdraws_the_columns_that_it_announced(shop, tmp_path):
    shop.worker.delete(shop.name)
    source = SqliteSource(tmp_path / "shop.db", tables=["sales"])
    shop.worker.create(shop.name, source, transforms=[lambda record: record])
    shop.worker.wait_until_caught_up(timeout=PATIENCE)
    with closing(Clients(shop.cluster.bootstrap_servers, {}, PATIENCE)) as clients:
        assert announced_columns.read(clients, shop.sales) is None


def test_a_program_refuses_to_group_a_column_against_its_collation(shop):
    shop.report().run(until="end")
    shop.rebuild("id integer primary key, shop text collate nocase, cents integer")
    with pytest.raises(ValueError, match=f"the column 'shop' of {shop.sales} by its bytes"):
        shop.report().run(until="end")


@pytest.mark.parametrize(("read", "annotation"), [("table", int | None), ("stream", int)])
def test_a_class_stops_at_a_dropped_column(shop, read, annotation):
    program = shop.report(read, make_dataclass("Sale", [("shop", str), ("cents", annotation)]))
    program.run(until="end")
    shop.run("alter table sales drop cents")
    shop.run("insert into sales values (4, 'b')")
    for _ in range(2):
        with pytest.raises(StreamsError, match=r"'cents' of \S+ is gone.*give it a default"):
            program.run(until="end")
    assert shop.sums() == {"a": 30, "b": 5}


@pytest.mark.parametrize(
    ("read", "has_schema"), [("table", False), ("table", True), ("stream", False)]
)
def test_a_class_stops_at_a_dropped_column_in_debeziums_format(shop, caplog, read, has_schema):
    def write(key, **row):
        value = {"before": None, "after": row, "source": {}, "op": "c"}
        if has_schema:
            types = {"shop": "string", "cents": "int64"}
            fields = [{"field": name, "type": types[name], "optional": True} for name in row]
            after = {"field": "after", "type": "struct", "fields": fields}
            others = [{"field": name, "type": "string"} for name in ("source", "op")]
            others[0] |= {"type": "struct", "fields": []}
            value = {"schema": {"type": "struct", "fields": [after, *others]}, "payload": value}
        topic.write([value], keys=[key])

    topic = shop.cluster.create_topic(f"{shop.name}.debezium", compact=True)
    shop.sales = topic.name
    program = shop.report(read, make_dataclass("Sale", [("shop", str), ("cents", int | None)]))
    write("1", shop="a")  # From before the column was added.
    write("2", shop="a", cents=10)
    write("3", shop="a", cents=None)
    program.run(until="end")
    assert "has no column" not in caplog.text
    write("2", shop="a")
    with pytest.raises(StreamsError, match=r"'cents' of \S+ is gone.*give it a default"):
        program.run(until="end")
    assert shop.sums() == {"a": 10}


@pytest.mark.parametrize(
    ("read", "is_debezium"), [("table", True), ("stream", True), ("stream", False)]
)
def test_a_class_stops_only_if_the_same_table_of_a_topic_had_the_column(
    shop, caplog, read, is_debezium
):
    def write(table, key, **row):
        if is_debezium:
            value = {"before": None, "after": row, "source": {"table": table}, "op": "c"}
            topic.write([value], keys=[key])
        else:
            types = json.dumps({name: "text" if name == "shop" else "int64" for name in row})
            headers = {"op": "insert", "table": table, "position": key, "columns": types}
            with shop.cluster.producer() as producer:
                producer.send(topic.name, json.dumps(row), key=key, headers=headers)

    topic = shop.cluster.create_topic(f"{shop.name}.mixed", compact=True)
    shop.sales = topic.name
    program = shop.report(read, make_dataclass("Sale", [("shop", str), ("cents", int | None)]))
    write("sales", "1", shop="a", cents=10)
    write("visits", "2", shop="a", minutes=3)
    program.run(until="end")
    assert shop.sums() == {"a": 10}
    assert f"visits in {topic.name} has no column 'cents'" in caplog.text
    write("visits", "3", shop="a", minutes=4)
    write("sales", "4", shop="a")
    write("refunds", "5", shop="a", cents=-1)
    with pytest.raises(StreamsError, match=r"'cents' of \S+ is gone"):
        program.run(until="end")


def test_a_column_that_is_added_again_sends_only_the_rows_that_differ(shop):
    shop.run("update sales set cents = null where id = 1")
    before = len(shop.cluster.topic(shop.sales).read())
    shop.run("alter table sales drop cents; alter table sales add cents integer")
    assert len(shop.cluster.topic(shop.sales).read()) == before + 2
    rows = shop.cluster.topic(shop.sales).read(latest=True).values
    assert [row["cents"] for row in rows] == [None] * 3


def test_a_class_says_that_results_get_a_default(shop, caplog):
    fields = [("shop", str), ("unused", str | None), ("cents", int, 1)]
    program = shop.report("table", make_dataclass("Sale", fields))
    shop.run("alter table sales drop cents")
    program.run(until="end")
    assert shop.sums() == {"a": 2, "b": 1}
    assert caplog.text.count("has no column") == caplog.text.count("has no column 'cents'") == 1


def test_a_class_reads_the_records_from_before_its_column(shop, caplog):
    shop.run("alter table sales drop cents")
    shop.run("alter table sales add cents integer default 2")
    kind = make_dataclass("Sale", [("shop", str), ("cents", int | None)])
    shop.report("table", kind).run(until="end")
    assert shop.sums() == {"a": 4, "b": 2}
    assert "has no column" not in caplog.text


def test_a_class_may_have_an_optional_field_that_the_table_never_had(shop, caplog):
    kind = make_dataclass("Sale", [("shop", str), ("cents", int), ("note", str | None)])
    program = shop.cluster.streams(shop.name, on_error="stop", application_server="off")
    program.table(shop.sales, kind).to(shop.out)
    program.run(until="end")
    assert [row["note"] for row in shop.cluster.topic(shop.out).read().values] == [None] * 3
    assert caplog.text.count("has no column 'note', so results get null") == 1


def test_a_class_reads_a_field_that_a_transform_has_added(shop, caplog):
    def with_region(record):
        return record.replace(value=json.dumps(json.loads(record.value) | {"region": "KR"}))

    (_, _, path), name = shop.database.execute("pragma database_list").fetchone(), uuid4().hex
    shop.worker.create(name, SqliteSource(path, tables=["sales"]), transforms=[with_region])
    shop.worker.wait_until_caught_up(timeout=PATIENCE)
    shop.worker.delete(name)
    program = shop.cluster.streams(shop.name, on_error="stop", application_server="off")
    program.table(f"{name}.sales", make_dataclass("Sale", [("region", str)])).to(shop.out)
    program.run(until="end")
    assert shop.cluster.topic(shop.out).read().values == [{"region": "KR"}] * 3
    assert "has no column" not in caplog.text


def test_a_key_of_numbers_and_texts_is_not_taken_for_a_new_key(shop):
    shop.rebuild("id primary key, shop text, cents integer")
    shop.run("insert into sales values ('x', 'b', 0), ('y', 'b', 0)")
    rows = "iif(id = 'x', 9, id), shop, cents"
    shop.rebuild("id primary key, shop text, cents integer", rows)
    (added,) = [row for row in shop.cluster.topic(shop.sales) if row.value and row["id"] == 9]
    assert "resent" not in dict(added.headers)


def test_the_deletes_of_a_key_that_has_become_text_spare_the_new_rows(shop):
    shop.run(THIRTY_MORE)
    shop.report().run(until="end")
    shop.rebuild(TEXT_KEY)
    shop.run("delete from sales where id = '1'")
    shop.report().run(until="end")
    assert shop.sums() == {"a": 20, "b": 5, "c": 30}


def test_a_table_stops_at_a_key_that_was_text_for_a_while(shop):
    shop.run(THIRTY_MORE)
    shop.rebuild(TEXT_KEY)
    shop.rebuild(f"{COLUMNS}, primary key (id)", "id, shop, cents + 1")
    with pytest.raises(StreamsError, match=r"again, with time=record\.timestamp"):
        shop.report().run(until="end")
    shop.report(time=record.timestamp).run(until="end")
    assert shop.sums() == {"a": 32, "b": 6, "c": 60}


def test_a_program_takes_no_columns_from_the_delete_of_a_repair(shop):
    def envelope(operation, **row):
        fields = [{"field": name, "type": "int32", "optional": True} for name in row]
        sides = [
            {"field": side, "type": "struct", "fields": fields} for side in ("before", "after")
        ]
        rest = [
            {"field": "source", "type": "struct", "fields": []},
            {"field": "op", "type": "string"},
        ]
        side = "before" if operation == "d" else "after"
        payload = {"op": operation, "source": {"version": "pabal"}, side: row}
        schema = {"type": "struct", "fields": [*sides, *rest]}
        return json.dumps({"schema": schema, "payload": payload})

    topic = shop.cluster.create_topic(f"{shop.name}.envelopes", compact=True).name
    with shop.cluster.producer() as producer:
        producer.send(topic, envelope("c", id=1), key='{"id":1}')
        producer.send(topic, envelope("c", id=2, cents=5), key='{"id":2}')
        producer.send(topic, envelope("d", id=1), key='{"id":1}')
    program = shop.cluster.streams(shop.name, on_error="stop", application_server="off")
    program.table(topic).group_by(shop=lit("a")).agg(col("cents").sum()).to(shop.out)
    program.run(until="end")
    assert shop.sums() == {"a": 5}
