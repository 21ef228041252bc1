"""From a database through a program to a database and a lake, compared with the query in SQL."""

import random
import sqlite3
import subprocess
from collections import Counter
from contextlib import closing
from operator import itemgetter

import duckdb
import pytest

from pabal.connect import ParquetSink, PostgresSink, PostgresSource, SqliteSink, SqliteSource
from pabal.streams import Streams, col
from python.connect.sinks.targets import DeltaTarget
from python.streams.live import command

# For each column of the orders, its type and some values.
COLUMNS = {
    "amount": ("numeric(12,2)", ["9.50", "100.00", "-0.01", "9999999999.99"]),
    "day": ("date", ["2026-01-31", "1969-12-31", "infinity", "0044-03-15 BC"]),
    "flag": ("bool", ["t", "f"]),
    "small": ("int2", ["-32768", "7"]),
    "large": ("int8", ["-9223372036854775808", "9007199254740993"]),
    "single": ("float4", ["0.1", "NaN"]),
    "twice": ("float8", ["1.0000000000000002e300", "-Infinity"]),
    "exact": ("numeric", ["1e-30", "1" * 50, "1.10"]),
    "code": ("text", ["00501", "", "한글 \"'\n"]),
    "blob": ("bytea", ["\\x00ff", ""]),
    "clock": ("time", ["12:30:00.25", "24:00"]),
    "local": ("timestamp", ["2026-01-31 12:30:00.000001", "-infinity"]),
    "moment": ("timestamptz", ["2026-01-31 12:30+09", "1900-01-01 00:00Z"]),
    "token": ("uuid", ["00000000-0000-0000-0000-0000000000ab"]),
    "document": ("jsonb", ['{"a": [1.10, null]}', "null"]),
    "numbers": ("int4[]", ["{1,NULL}", "{}"]),
    "days": ("date[]", ["{2026-01-31}"]),
}
SCHEMAS = {f"{side}.converter.schemas.enable": "true" for side in ("key", "value")}
DEBEZIUM = {"format": "debezium", "debezium": SCHEMAS}
FORMATS = [
    pytest.param({}, "json", id="pabal"),
    pytest.param({}, "json_with_schema", id="JsonConverter"),
    pytest.param({}, "avro", id="Avro", marks=pytest.mark.exhaustive),
    pytest.param(DEBEZIUM, "json", id="Debezium", marks=pytest.mark.exhaustive),
    pytest.param(DEBEZIUM, "avro", id="Debezium in Avro"),
]
# Debezium's format has no place for these, and sends other types for those.
NOT_IN_DEBEZIUM = {"infinity", "-infinity", "0044-03-15 BC", "24:00"}
JOINED = "orders o join customers c on c.id = o.customer_id"
TOTALS = f"select country, count(*), coalesce(sum(amount), 0) from {JOINED} group by 1 order by 1"


class Shop:
    def __init__(self, database, left_out):
        self.run, self.random, self.left_out = database.execute, random.Random(1), left_out
        columns = ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items())
        self.run("create table customers (id int8 primary key, country text)")
        self.run(f"create table orders (id int primary key, customer_id int, note text, {columns})")
        self.run("alter table orders alter note set storage external")

    def change(self, count):
        choose = self.random.choice
        for _ in range(count):
            order, customer = choose(range(30)), choose(range(8))
            action = choose(["order"] * 4 + ["customer"] * 2 + ["move", "rekey", "cancel", "leave"])
            if action == "order":
                values = [
                    choose([value for value in values if value not in self.left_out] + [None])
                    for _, values in COLUMNS.values()
                ]
                self.run("delete from orders where id = %s", [order])
                marks = ", ".join(["%s"] * (len(values) + 3))
                note = choose(["short", "long" * 1000])  # An update leaves the long one out.
                self.run(f"insert into orders values ({marks})", [order, customer, note, *values])
            elif action == "customer":
                self.run(
                    "insert into customers values (%s, %s) on conflict (id) "
                    "do update set country = excluded.country",
                    [customer, choose(["DE", "FR", "KR", "007"])],
                )
            elif action == "move":
                moved = choose([customer, None])
                self.run("update orders set customer_id = %s where id = %s", [moved, order])
            elif action == "rekey":
                self.run(
                    "update customers set id = id + 100 where id = %s and id + 100 not in "
                    "(select id from customers)",
                    [customer],
                )
            else:
                table, key = ("orders", order) if action == "cancel" else ("customers", customer)
                self.run(f"delete from {table} where id = %s", [key])


@pytest.mark.parametrize(("settings", "converter"), FORMATS)
def test_a_join_and_a_sum_equal_sql(cluster, worker, postgres, tmp_path, settings, converter):
    name = postgres.create_database()
    dsn, registry = postgres.dsn(name), cluster.registry().url if converter == "avro" else None
    with postgres.connect(name) as database:
        shop = Shop(database, NOT_IN_DEBEZIUM if settings else ())
        shop.run("insert into orders (id) values (0)")
        shop.change(60)
        source = PostgresSource(dsn, tables=["orders", "customers"], slot=name, **settings)
        formats = {"key_converter": converter, "value_converter": converter, "registry": registry}
        worker.create("db", source, **formats)
        worker.wait_until_caught_up()

        program = Streams("totals", bootstrap_servers=cluster, on_error="stop")
        orders = program.table("db.public.orders", registry=registry)
        customers = program.table("db.public.customers", registry=registry)
        joined = orders.join(customers, left_on="customer_id", right_on="id")
        joined.to("joined")
        totals = joined.group_by("country").agg(n=col("id").len(), total=col("amount").sum())
        totals.to("totals")

        program.run(until="end")
        worker.create("copy", PostgresSink(dsn), topics=["joined", "totals"])
        worker.create("lake", ParquetSink(tmp_path, batch_seconds=0.1), topics=["totals"])
        for _ in range(2):
            shop.change(80)
            worker.wait_until_caught_up()
            program.run(until="end")
        worker.wait_until_caught_up()

        expected = shop.run(TOTALS).fetchall()
        assert shop.run("select * from totals order by 1").fetchall() == expected
        assert (
            expected
            == duckdb.execute(
                "select country, n, total from read_parquet(?) qualify row_number() over "
                "(partition by _key order by _offset desc) = 1 and _op is distinct from 'delete' "
                "order by 1",
                [f"{tmp_path}/totals/*.parquet"],
            ).fetchall()
        )
        texts = ", ".join(f"o.{column}::text" for column in ("id", "note", *COLUMNS))
        assert (
            shop.run(f"select {texts}, country from joined o order by o.id").fetchall()
            == shop.run(f"select {texts}, country from {JOINED} order by o.id").fetchall()
        )
        worker.delete("db", release=True)


def test_the_command_runs_a_program_on_a_table_that_is_still_empty(cluster, worker, tmp_path):
    with closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None)) as database:
        database.execute("create table orders (id integer primary key, item text)")
        worker.create("db", SqliteSource(tmp_path / "shop.db"))
        worker.wait_until_caught_up()
    file = tmp_path / "copying.py"
    file.write_text(
        'import pabal\nshop = pabal.Streams("shop")\n'
        'orders = shop.table("db.orders")\nprint(orders)\norders.to("copy")\n'
    )
    words = command("run", file, "-b", cluster.bootstrap_servers, "--until", "end")
    printed = subprocess.run(words, capture_output=True, text=True, check=True, timeout=90).stdout
    assert printed == "<pabal.streams.Table db.orders (id: int, item: str)>\n"


def test_groups_with_nulls_reach_a_table_and_a_lake(cluster, worker, tmp_path):
    groups = {"states": ["state"], "places": ["country", "state"]}
    with closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None)) as database:
        database.execute("create table t (id integer primary key, country text, state text)")
        worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["t"]))
        worker.wait_until_caught_up()
        program = Streams("places", bootstrap_servers=cluster)
        table = program.table("db.t")
        for topic, key in groups.items():
            table.group_by(*key).agg(n=col("id").len()).to(topic)
        worker.create("copy", SqliteSink(tmp_path / "shop.db"), topics=list(groups))
        lake = DeltaTarget("delta", path=str(tmp_path / "{topic}"))
        worker.create("lake", {**lake.config, "mode": "upsert", "topics": list(groups)})
        for change in (
            "insert into t values (1, 'US', 'CA'), (2, 'NO', null), (3, null, null)",
            "update t set state = 'CA'",
        ):
            database.execute(change)
            worker.wait_until_caught_up()
            program.run(until="end")
            worker.wait_until_caught_up()
            for topic, key in groups.items():
                names = ", ".join(key)
                query = f"select {names}, count(*) from t group by {names}"
                expected = Counter(database.execute(query))
                assert Counter(database.execute(f"select {names}, n from {topic}")) == expected
                assert Counter(map(itemgetter(*key, "n"), lake.read(topic))) == expected


def test_a_sink_follows_a_key_of_bytes_and_refuses_a_key_that_was_changed(
    cluster, worker, tmp_path
):
    with closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None)) as database:
        database.execute("create table files (id integer primary key, digest blob)")
        database.execute("insert into files values (1, x'00ff'), (2, x'41')")
        worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["files"]))
        worker.wait_until_caught_up(on_error="skip")
        program = Streams("files", bootstrap_servers=cluster)
        files = program.table("db.files")
        files.group_by("digest").agg(n=col("id").count()).to("digests")
        files.select(id=col("id") * col("id")).to("squares")
        program.run(until="end")
        database.execute("update files set digest = x'41'")
        worker.wait_until_caught_up(on_error="skip")
        program.run(until="end")
        worker.create("copy", SqliteSink(tmp_path / "shop.db"), topics=["digests", "squares"])
        worker.wait_until_caught_up(on_error="skip")
        assert database.execute("select * from digests").fetchall() == [(b"A", 2)]
        assert database.execute("select * from squares").fetchall() == [(1,)]
    with cluster.consumer("connect-copy-dead-letters", auto_offset_reset="earliest") as letters:
        reason = dict(next(iter(letters)).headers)["__connect.errors.exception.message"]
    assert b"column id is 4 in the row but 2 in its key" in reason
