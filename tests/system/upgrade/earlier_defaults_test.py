"""Programs and sinks that began before format 9 get the results of the defaults that they had.

``python tests/system/upgrade/earlier_defaults_test.py`` writes the archive, with
``PYTHONPATH=tests`` and the build of 0.8.0, which still ran them with those defaults. Each has read
its first records. The file ``expected.json`` has the results of that build after the second ones.
"""

import json
import os
import re
import shutil
import sqlite3
import tempfile
import time
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from unittest import mock

import polars as pl
import pytest

import pabal
from pabal.connect import ConnectorFailed, SqliteSink
from pabal.streams import IncompatibleProgramError, col, tumbling
from support.archives import unpack
from system.upgrade.links_test import SMALL
from system.upgrade.listing import KEPT
from system.upgrade.write import pack

FOLDER, NAME = Path(__file__).parent / "application", "earlier_defaults"
QUICK = {"group.initial.rebalance.delay.ms": 0}
COUNT = col("id").len().alias("n")


@dataclass
class Sale:
    id: int
    shop: str | None
    at: datetime


@dataclass
class Person:
    id: int
    boss: int


@dataclass
class Order:
    id: int
    buyer: int


def sales(minutes, shops, zone=None):
    at = [datetime(2026, 1, 31, 9, minute, tzinfo=zone) for minute in minutes]
    return pl.DataFrame({"id": minutes, "shop": shops, "at": at})


def sized(*sizes):
    kind = pl.Enum(["small", "large"])
    return pl.DataFrame({"id": range(len(sizes)), "size": pl.Series(sizes, dtype=kind)})


# The first and the second records of each topic, which have the key "id".
RECORDS = {
    # The sale at 9:02 is late only if the stored time is known.
    "sales": (sales([1, 11, 12], ["a", None, "a"]), sales([2, 13, 31], ["a", "a", None])),
    "zoned": (sales([1, 11], ["a", "b"], UTC), sales([12, 31], ["b", "a"], UTC)),
    "staff": ([Person(1, 1), Person(2, 1)], [Person(3, 2)]),
    "orders": ([Order(1, 2)], [Order(2, 1)]),
    "buyers": ([{"id": 1, "buyer": 9}, {"id": 2, "buyer": 9}], [{"id": 3, "buyer": 8}]),
    "shirts": (sized("small", "large"), sized("large", "large", "small")),
}


def windows(program, topic="sales", kind=None, time="at", grace=None):
    by_shop = program.stream(topic, kind, time=time).group_by("shop")
    return by_shop.window(tumbling(minutes=5), grace=grace).agg(COUNT)


def updates(program, kind=None, time="at"):
    by_shop = program.stream("sales", kind, time=time).group_by("shop")
    return by_shop.window(tumbling(minutes=5), grace=0, emit="updates").agg(COUNT)


def bosses(program, read, left_on=None):
    staff = program.table("staff", Person, history=None)
    left = staff if read == "table" else staff.to_stream()
    joined = left.join(staff, None if left_on else "boss", left_on=left_on)
    return joined.group_by("id_right").agg(COUNT)


def buyers(program, on="buyer", left_on=None):
    table = program.table("buyers", Order, history=None)
    return program.table("orders", Order).join(table, None if left_on else on, left_on=left_on)


def shops(program, topic="sales", **arguments):
    rows = program.stream(topic, Sale)
    counts = [rows.group_by("shop").agg(COUNT, name=name) for name in ("left", "right")]
    return counts[0].join(counts[1], how="full", **arguments)


def sizes(program):
    return program.stream("shirts").filter(col("size") > "medium").group_by("size").agg(COUNT)


IN_UTC = 'time=col("at").dt.replace_time_zone("UTC")'
# The format of each program, its steps with their own arguments, and those that it has to add.
PROGRAMS = {
    "local": (8, windows, {}, ["grace=0", IN_UTC]),
    "typed": (8, windows, {"kind": Sale, "grace": 0}, [IN_UTC]),
    "updates": (8, updates, {}, [IN_UTC]),
    "zones": (8, windows, {"topic": "zoned", "kind": Sale, "grace": 0}, []),
    "stream": (8, bosses, {"read": "stream"}, ["left_on='boss'"]),
    "table": (8, bosses, {"read": "table"}, ["left_on='boss'"]),
    "column": (7, buyers, {}, ["left_on='buyer'"]),
    "key": (7, buyers, {"on": "id"}, []),
    "nulls": (8, shops, {}, ["nulls_equal=True"]),
    "values": (8, shops, {"topic": "zoned"}, []),
    "ranks": (8, sizes, {}, ["collation='binary'"]),
}

OURS = "(id integer, phone text, primary key (id) /* Created by a pabal sink */)"
MARKED = "(id integer, __deleted text, primary key (id) /* Created by a pabal sink */)"
THEIRS = "(id integer primary key, phone text)"
ANY_CASE = "(id text collate nocase primary key, phone text)"


def keyed(*rows):
    return [({"id": row["id"]}, row) for row in rows]


def phones(*pairs):
    return keyed(*({"id": id, "phone": phone} for id, phone in pairs))


def marks(*pairs):
    return keyed(*({"id": id, "__deleted": mark} for id, mark in pairs))


def by_mail(*pairs):
    return [("ann@example.com", row) for _, row in phones(*pairs)]


# The table of each sink, the first and the second records of its topic, and the settings to add.
SINKS = {
    "whole": (OURS, phones((1, "5"), (2, "6")), [*phones((1, None)), ({"id": 2}, None)], []),
    "partial": (OURS, phones((1, "5")), keyed({"id": 1}), []),
    "marked": (MARKED, marks((1, "false")), marks((1, "true")), ["deletes=False"]),
    "mixed": (
        MARKED,
        marks((1, "false"), (2, "false")),
        [*marks((1, "true")), ({"id": 2}, None)],
        ["key=['id']"],
    ),
    "theirs": (THEIRS, phones((1, "5")), phones((1, "6"), (2, "7")), []),
    "mails": (THEIRS, by_mail((1, "5")), by_mail((2, "6"), (1, "7")), ["key=['id']"]),
    "log": ("(id integer, phone text)", by_mail((1, "5")), by_mail((1, "6")), ["key_from='none'"]),
    "cases": (ANY_CASE, phones(("a", "5")), phones(("A", "6")), ["key=['id']"]),
}


@contextmanager
def in_seoul():
    with mock.patch.dict(os.environ, TZ="KST-9"):
        time.tzset()
        yield
    time.tzset()


def send(cluster, part):
    for topic, records in RECORDS.items():
        cluster.topic(topic).write(records[part], key="id")
    for name, (_, *records, _) in SINKS.items():
        send_to_sink(cluster, name, records[part])


def send_to_sink(cluster, name, records):
    headers = {"__debezium.context.connectorName": "mysql"}
    with cluster.producer() as producer:
        for key, row in records:
            text = key if isinstance(key, str) else json.dumps(key)
            producer.send(f"to_{name}", row and json.dumps(row), key=text, headers=headers)


def program_of(cluster, name, **added):
    _, steps, arguments, _ = PROGRAMS[name]
    settings = {"collation": added.pop("collation")} if "collation" in added else {}
    program = cluster.streams(name, application_server="off", on_drop="skip", **settings)
    steps(program, **arguments, **added).to(f"{name}-results")
    return program


def run(cluster, name, **added):
    """Returns the results of a program. A table has only its current rows."""
    program = program_of(cluster, name, **added)
    program.run(until="end", close_windows=False)
    results = cluster.topic(f"{name}-results")
    is_table = results.config["cleanup.policy"] == "compact"
    return sorted(repr((one.key, one.value)) for one in results.read(latest=is_table))


def copy(cluster, folder, name, **added):
    """Returns the rows of a sink's table."""
    with cluster.worker() as worker:
        worker.create(name, SqliteSink(folder / "target.db", **added), topics=[f"to_{name}"])
        try:
            worker.wait_until_caught_up(retries=0)
        finally:
            worker.delete(name)  # Its path changes, and its offsets stay in the database.
    with closing(sqlite3.connect(folder / "target.db")) as database:
        return sorted(map(repr, database.execute(f"select * from to_{name}")))


def advised(error, pattern):
    """Returns the arguments that an error names, as text and as keywords."""
    texts = re.findall(pattern, str(error.value))
    return texts, eval(f"dict({', '.join(texts)})", {"col": col})


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    folder = unpack(FOLDER / f"{NAME}.tar.xz", tmp_path_factory.mktemp(NAME)) / NAME
    with in_seoul(), pabal.Cluster(data_dir=folder / "cluster", config=KEPT | QUICK) as cluster:
        send(cluster, 1)
        yield cluster, folder, json.loads((folder / "expected.json").read_text())


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_keeps_its_results_with_the_arguments_that_it_is_told(stored, name):
    cluster, _, expected = stored
    added = {}
    if PROGRAMS[name][-1]:
        with pytest.raises(IncompatibleProgramError) as error:
            run(cluster, name)
        texts, added = advised(error, r"(?:pass|with|write) (\w+=[^\s;]+)")
        assert texts == PROGRAMS[name][-1]
    assert {change.kind for change in program_of(cluster, name, **added).changes()} == {"kept"}
    for _ in range(2):  # The second start compares the program with what the first has listed.
        assert run(cluster, name, **added) == expected[name]


@pytest.mark.parametrize("members", [["outlines", "python"], []], ids=["0.8", "0.7"])
def test_an_edit_beside_the_arguments_is_noticed(tmp_path, members):
    folder = unpack(FOLDER / f"{NAME}.tar.xz", tmp_path) / NAME
    with in_seoul(), pabal.Cluster(data_dir=folder / "cluster", config=KEPT) as cluster:
        for listing in map(cluster.topic, ("updates-program", "stream-program")):
            *_, version = (one.value for one in listing.read() if one.key == "version")
            kept = {name: version[name] for name in ("results", "sources", *members)}
            listing.write([kept], keys=["version"], partition=0)
        changes = program_of(cluster, "stream", left_on="boss").changes()
        assert {change.kind for change in changes} == {"kept"}
        for zone, kind in ("UTC", "kept"), ("Asia/Seoul", "outdated"):
            program = program_of(cluster, "updates", time=col("at").dt.replace_time_zone(zone))
            assert kind in {change.kind for change in program.changes()}


@pytest.mark.parametrize("name", SINKS)
def test_a_sink_keeps_its_rows_with_the_settings_that_it_is_told(stored, name):
    cluster, folder, expected = stored
    added = eval(f"dict({', '.join(SINKS[name][-1])})")
    for setting in added:
        with pytest.raises(ConnectorFailed, match=rf"\b{setting}(=|\b[^ ]|$)"):
            copy(cluster, folder, name)
    assert copy(cluster, folder, name, **added) == expected[name]


@pytest.fixture
def upgraded(tmp_path):
    """Returns a function that sends records to a stored sink, runs it, and returns its rows."""
    folder = unpack(FOLDER / f"{NAME}.tar.xz", tmp_path) / NAME
    with pabal.Cluster(data_dir=folder / "cluster", config=KEPT | QUICK) as cluster:

        def after(name, records, **added):
            send_to_sink(cluster, name, records)
            return copy(cluster, folder, name, **added)

        yield after


@pytest.mark.parametrize(("merges", "phone"), [(True, "'6'"), (False, "None")])
def test_a_sink_stops_before_it_first_clears_a_field(upgraded, merges, phone):
    harmless = [*phones((1, "6")), *keyed({"id": 2}, {"id": 2})]
    assert upgraded("partial", harmless) == ["(1, '6')", "(2, None)"]
    with pytest.raises(ConnectorFailed, match=r"clear phone.* set partial_updates=True"):
        upgraded("partial", keyed({"id": 1}))
    assert upgraded("partial", [], partial_updates=merges) == [f"(1, {phone})", "(2, None)"]


def test_a_sink_stops_before_it_clears_a_field_of_the_same_batch(upgraded):
    with pytest.raises(ConnectorFailed, match="clear phone"):
        upgraded("partial", [*phones((2, "6")), *keyed({"id": 2})])


def test_a_sink_stops_before_it_first_deletes_a_row_for_its_mark_alone(upgraded):
    with_tombstone = [*marks((2, "true")), ({"id": 2}, None)]
    assert upgraded("mixed", with_tombstone) == ["(1, 'false')"]
    with pytest.raises(ConnectorFailed, match="deletes=True"):
        upgraded("mixed", marks((1, "true")), partial_updates=True)
    assert upgraded("mixed", [], deletes=True) == []


def begin(cluster, folder):
    """Makes the programs and the sinks look like those of earlier formats."""
    for topic in RECORDS:
        cluster.create_topic(topic, 1)
    for name, (number, *_) in PROGRAMS.items():
        listing = cluster.create_topic(f"{name}-program", partitions=2, compact=True)
        listing.write([{"number": number}], keys=["format"], partition=0)
    with closing(sqlite3.connect(folder / "target.db", autocommit=True)) as database:
        database.execute(
            "create table _pabal_offsets (connector text, topic text, topic_partition integer, "
            "next_offset integer, primary key (connector, topic, topic_partition))"
        )
        for name, (columns, *_) in SINKS.items():
            cluster.create_topic(f"to_{name}", 1, compact=True)
            database.execute(f"create table to_{name} {columns}")
            database.execute(f"insert into _pabal_offsets values ('{name}', 'to_{name}', 0, 0)")


def write(folder, part):
    config = {**SMALL, **QUICK, "transaction.state.log.num.partitions": 1}
    with pabal.Cluster(data_dir=folder / "cluster", config=config) as cluster:
        if part == 0:
            begin(cluster, folder)
        send(cluster, part)
        if part == 0:  # That build asks even an earlier program for the grace of a new window.
            run(cluster, "local", grace=0)
        results = {name: run(cluster, name) for name in PROGRAMS}
        return results | {name: copy(cluster, folder, name) for name in SINKS}


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as temporary,
        in_seoul(),
        mock.patch("socket.gethostname", return_value="example"),
    ):
        first, second = Path(temporary, "first"), Path(temporary, "second")
        first.mkdir()
        write(first, 0)
        results = write(shutil.copytree(first, second), 1)
        (first / "expected.json").write_text(json.dumps(results, indent=1))
        pack(first, FOLDER, NAME)
