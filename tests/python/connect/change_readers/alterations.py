"""Sends seeded histories with ALTER TABLE through the real Debezium, in each of its modes."""

import itertools
import json
import lzma
import random
from pathlib import Path

import pytest

from python.connect.change_readers import capture
from python.connect.databases import Postgres
from system.ecosystem import kafka_connect

STORED = Path(__file__).with_name("alterations.json.xz")
VERSIONS = (kafka_connect.DEBEZIUM_VERSION, "3.8.0.Final")
MODES = [mode for mode in capture.MODES if mode.deletes != "drop"]
LAST_NUMBER = 1000

# Besides these alterations of its key, each table has columns added, renamed and dropped.
KEY_ALTERATIONS = {
    "same_key": [],
    "refreshed": [],  # In the end, all of its rows are updated.
    "bigint_key": ["alter id type bigint"],
    "numeric_key": ["alter id type numeric(8,1)", "alter id type numeric(12,3)"],
    "timestamp_key": ["alter day type timestamp(3)", "alter day type timestamp"],
    "renamed_key": ["rename id to order_id"],
    "shorter_key": ["drop constraint shorter_key_pkey, add primary key (id)"],
    "zoned_key": ["alter day type timestamptz"],
}
ENDS = """
create table ends (number int primary key, day date, at timestamp, at_ms timestamp(3),
    zoned timestamptz);
insert into ends values (1, 'infinity', 'infinity', 'infinity', 'infinity'),
    (2, '-infinity', '-infinity', '-infinity', '-infinity');
"""
STREAMED_ENDS = "insert into ends select number + 2, day, at, at_ms, zoned from ends"


class Table:
    """A table whose column `number` identifies a row throughout its history."""

    def __init__(self, database, name, seed):
        self.name, self._database, self._random = name, database, random.Random(f"{seed} {name}")
        self._numbers = itertools.count(1)
        self._columns = ["a", "b"]  # Those that may be altered.
        self._written = {}  # For each row, the table's columns at its last change.
        database.execute(
            f"create table {name} (id int, day date, number int, a int, b int, "
            "primary key (id, day))"
        )
        for _ in range(8):
            self._insert(next(self._numbers))

    def change(self):
        steps = [self._add, self._add_with_default, self._rename, self._drop, self._widen]
        self._random.shuffle(steps)
        for step, clause in itertools.zip_longest(steps, KEY_ALTERATIONS[self.name]):
            for each in filter(None, [step(), clause]):
                self._database.execute(f"alter table {self.name} {each}")
            self._update(self._random.choice(list(self._written)))
            self._delete(self._random.choice(list(self._written)))
            self._insert(next(self._numbers))
        for number in self._written if self.name == "refreshed" else ():
            self._update(number)
        self._insert(LAST_NUMBER)

    def summary(self):
        """Returns the rows without their keys, and the columns that only some records have."""
        names = ["number", *self._columns]
        cursor = self._database.execute(f"select {','.join(names)} from {self.name} order by 1")
        written = self._written.values()
        return {
            "rows": [dict(zip(names, row, strict=True)) for row in cursor],
            "uneven": sorted(set.union(*written) - set.intersection(*written)),
        }

    def _add(self):
        self._columns.append("added")
        return "add added int"

    def _add_with_default(self):
        self._columns.append("defaulted")
        return "add defaulted int not null default 7"

    def _rename(self):
        self._columns.append(f"{(old := self._take_column())}2")
        return f"rename {old} to {old}2"

    def _drop(self):
        return f"drop {self._take_column()}"

    def _widen(self):
        return f"alter {self._random.choice(self._columns)} type bigint"

    def _take_column(self):
        return self._columns.pop(self._random.randrange(len(self._columns)))

    def _insert(self, number):
        values = ",".join(str(self._random.randrange(100)) for _ in self._columns)
        self._write(
            number, f"insert into {self.name} values (%s, '2026-03-01', {number}, {values})"
        )

    def _update(self, number):
        assignment = f"{self._random.choice(self._columns)} = {self._random.randrange(100)}"
        self._write(number, f"update {self.name} set {assignment} where number = %s")

    def _delete(self, number):
        self._database.execute(f"delete from {self.name} where number = %s", [number])
        del self._written[number]

    def _write(self, number, statement):
        cursor = self._database.execute(f"{statement} returning *", [number])
        self._written[number] = {column.name for column in cursor.description}


def topic_of(mode, table):
    return f"{mode.name}.public.{table}"


def run_debezium(cluster, folder, seed, version):
    """Returns the `Table.summary` of each table, and the records of each topic."""
    at_least_once = {"exactly.once.source.support": "disabled"}
    connector = ("io.debezium", "debezium-connector-postgres", version)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(kafka_connect, "DEBEZIUM_VERSION", version)
        patch.setattr(kafka_connect, "JARS", [*kafka_connect.JARS[:-1], connector])
        with (
            Postgres(max_wal_senders=40) as postgres,
            postgres.connect(name := postgres.create_database()) as database,
            kafka_connect.started(cluster.bootstrap_servers, folder, at_least_once) as worker,
        ):
            return _capture(cluster, worker, database, postgres.dsn(name), seed)


def _capture(cluster, worker, database, dsn, seed):
    tables = [Table(database, name, seed) for name in KEY_ALTERATIONS]
    database.execute(ENDS)
    database.execute("create publication dbz_publication for all tables")
    names = [topic_of(mode, table) for mode in MODES for table in [*KEY_ALTERATIONS, "ends"]]
    topics = [cluster.create_topic(name, partitions=1) for name in names]
    for mode in MODES:
        worker.create(mode.name, kafka_connect.debezium_config(dsn, mode.name) | mode.settings())
    for topic in topics:
        topic.wait_for(1, timeout=300)
    database.execute(STREAMED_ENDS)
    for table in tables:
        table.change()
    for topic in topics:
        if topic.name.endswith(".ends"):
            topic.wait_for(4, timeout=300)
        else:
            topic.wait_for(1, f"number == {LAST_NUMBER}", unwrap=True, timeout=300)
    records = {
        topic.name: [
            (row.key, row.value, {name: value.decode() for name, value in row.headers})
            for row in topic.read(value_deserializer="string")
        ]
        for topic in topics
    }
    return {table.name: table.summary() for table in tables}, records


def store(summaries, records):
    STORED.write_bytes(lzma.compress(json.dumps([summaries, records]).encode()))


def stored():
    """Returns what `run_debezium` has returned for the newest version."""
    return json.loads(lzma.decompress(STORED.read_bytes()))
