"""Checks that connectors go on where an earlier release stopped: no record twice, and none lost."""

import csv
import json
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import deltalake
import duckdb
import pyarrow.parquet
import pytest
from pyiceberg.catalog import load_catalog

import pabal
from pabal.connect import ConnectorFailed, Connectors
from pabal.schemas import AvroDeserializer
from system.upgrade.application import connectors
from system.upgrade.application.stored import ARCHIVES, name_of, opened, records

# The earlier release has sent three rows. The fourth waits in the database, and the fifth is new.
SALES = [(1, "tea", 2.5), (2, "jam", 4.25), (3, "mate", 3.0), (4, "milk", 1.5), (5, "oil", 9.0)]


def sales_in(rows: list[dict[str, Any]]) -> list[tuple[int, str, float]]:
    return sorted((int(row["id"]), row["item"], float(row["price"])) for row in rows)


def targets() -> dict[str, list[tuple[int, str, float]]]:
    """Returns the rows that each sink of the sales has written."""
    found = {}
    query = "select id, item, price from till_sales order by id"
    for name in ("copy", "journal"):
        with closing(sqlite3.connect(f"{name}.db")) as database:
            found[name] = database.execute(query).fetchall()
    with closing(duckdb.connect("journal.duckdb")) as database:
        found["duckdb"] = database.execute(query).fetchall()
    with closing(load_catalog("default", **connectors.ALONE["iceberg"]["catalog"])) as catalog:
        iceberg = catalog.load_table("shop.sales").scan().to_arrow()

    def texts(kind: str) -> list[list[str]]:
        return [path.read_text().splitlines() for path in Path(kind).glob(f"*/[0-9]*.{kind}")]

    rows = {
        "jsonl": [json.loads(line) for lines in texts("jsonl") for line in lines],
        "csv": [row for lines in texts("csv") for row in csv.DictReader(lines)],
        "parquet": pyarrow.parquet.read_table("parquet/till.sales").to_pylist(),
        "delta": pyarrow.parquet.read_table(deltalake.DeltaTable("delta").file_uris()).to_pylist(),
        "iceberg": iceberg.to_pylist(),
    }
    return found | {name: sales_in(listed) for name, listed in rows.items()}


def values(cluster: pabal.Cluster, topic: str) -> list[bytes]:
    return [record.value for record in records(cluster, topic)[topic]]


@pytest.mark.parametrize("unpacked", ARCHIVES, ids=name_of, indirect=True)
def test_sources_and_sinks_go_on_from_their_offsets() -> None:
    connectors.change_till("insert into sales values (5, 'oil', 9.0)")
    connectors.enter("cyd")
    with opened() as cluster:
        url = cluster.registry().url
        with cluster.worker() as worker:
            assert worker.statuses().keys() - {"prices"} == connectors.ALONE.keys()
            for name, config in connectors.alone(url).items():
                worker.create(name, config)
            worker.wait_until_caught_up(retries=0)
            written = {name: worker.status(name).records for name in connectors.ALONE}
        assert written == {name: 1 if name in ("door", "guests") else 2 for name in written}

        assert values(cluster, "visits") == [b"ann", b"bob", b"cyd"]
        assert sales_in(list(map(json.loads, values(cluster, "recent.sales")))) == SALES
        settled = values(cluster, "settled.sales")
        assert sales_in(list(map(AvroDeserializer(registry=url), settled))) == SALES
        assert len({value[:5] for value in settled}) == 1, "the id of the schema has changed"
        changes = records(cluster, "till.sales")["till.sales"]
    assert sales_in([json.loads(change.value) for change in changes]) == SALES
    assert [change.key for change in changes] == [b'{"id":%d}' % sale[0] for sale in SALES]
    assert [dict(change.headers)["op"] for change in changes] == [b"snapshot"] * 2 + [b"insert"] * 3
    found = targets()
    assert found == dict.fromkeys(found, SALES)
    assert Path("guests.log").read_text() == "ann\nbob\ncyd\n"


def test_a_stored_source_without_a_column_names_it() -> None:
    with opened() as cluster, cluster.worker() as worker:
        worker.create("recent", {**connectors.ALONE["recent"], "column": None})
        with pytest.raises(ConnectorFailed, match="set column='id'"):
            worker.wait_until_caught_up("recent", retries=0)


def test_a_source_of_csv_goes_on_with_the_same_types() -> None:
    if not Path("prices.csv").exists():
        pytest.skip("the source is newer than this format")
    with Path("prices.csv").open("a", encoding="utf-8") as file:
        file.write("oil;9,00\n")
    with opened() as cluster, cluster.worker() as worker:
        worker.create("prices", connectors.PRICES)
        worker.wait_until_caught_up(retries=0)
        rows = list(map(json.loads, values(cluster, "prices")))
    assert [row["item"] for row in rows] == ["tea", "jam", "oil"]
    assert len({type(row["price"]) for row in rows}) == 1


def test_a_new_sink_reads_the_stored_change_records() -> None:
    with opened() as cluster, cluster.worker() as worker:
        worker.create("new", {"class": "sqlite", "path": "new.db", **connectors.SALES})
        worker.wait_until_caught_up(retries=0)
    with closing(sqlite3.connect("new.db")) as database:
        assert database.execute("select * from till_sales order by id").fetchall() == SALES[:3]
        columns = database.execute("select name, type, pk from pragma_table_info('till_sales')")
        assert [(name, kind.lower(), key) for name, kind, key in columns] == [
            ("id", "integer", 1),
            ("item", "text", 0),
            ("price", "real", 0),
        ]


def test_a_group_runs_its_stored_connectors() -> None:
    connectors.enter("cyd")
    with opened() as cluster, cluster.worker(group="hall") as worker:
        assert {name: worker.config(name) for name in worker.statuses()} == connectors.SHARED
        worker.wait_until_caught_up(retries=0)
        assert values(cluster, "greetings") == [b"hello ann", b"hello bob", b"hello cyd"]
        assert worker.status("usher").target == "PAUSED"
        assert values(cluster, "seats") == [b"ann", b"bob"]
        worker.resume("usher")
        worker.wait_until_caught_up(retries=0)
        assert values(cluster, "seats") == [b"ann", b"bob", b"cyd"]


def test_stopped_database_sources_keep_their_settings_and_offsets() -> None:
    with opened() as cluster, Connectors(cluster.bootstrap_servers, group="databases") as stored:
        for name, (config, offset) in connectors.STOPPED.items():
            assert stored.status(name).state == "STOPPED"
            assert stored.config(name) == config
            assert stored.offsets(name) == [{"partition": {}, "offset": offset}]
