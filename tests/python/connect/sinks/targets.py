"""The targets that sinks write to in tests, and a task that feeds a sink without a broker."""

from __future__ import annotations

import csv
import io
import json
import sqlite3
import uuid
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from contextlib import closing
from functools import cache
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq

from pabal._protocol.records import TopicPartition
from pabal.connect import Context, Sink
from pabal.connect._config.definition import configured
from pabal.connect._tasks.batches import place_of
from pabal.connect._transforms import ConnectRecord, encoded, header_list
from python.connect.databases import Server

Row = dict[str, Any]

SQL = ["postgres", "mysql", "sqlite", "duckdb"]
COLUMNAR = ["parquet", "delta", "iceberg"]
TEXT = ["jsonl", "csv"]
ON_S3 = ["parquet-s3", "jsonl-s3", "csv-s3", "delta-s3", "iceberg-s3"]
ALL = [*SQL, *COLUMNAR, *TEXT, *ON_S3]

ORDERS = TopicPartition("orders", 0)
ARROW_SCHEMA = pa.schema(
    {
        "topic": pa.dictionary(pa.int32(), pa.large_string()),
        "partition": pa.int32(),
        "offset": pa.int64(),
        "timestamp": pa.timestamp("ms", "UTC"),
        "key": pa.large_binary(),
        "value": pa.large_binary(),
        "headers": pa.large_list(pa.struct({"key": pa.large_string(), "value": pa.large_binary()})),
    }
)


def record(value: object, key: object = None, **headers: object) -> ConnectRecord:
    """Returns a record. What is neither bytes nor text becomes JSON."""
    return ConnectRecord("orders", encoded(value), encoded(key), header_list(headers), timestamp=0)


def numbered(numbers: Iterable[int]) -> list[Row]:
    return [{"id": number} for number in numbers]


def debezium(op: str, before: Row | None, after: Row | None) -> Row:
    return {"before": before, "after": after, "source": {"table": "orders"}, "op": op, "ts_ms": 5}


class Task:
    """An open sink that owns one partition. It numbers the records that it is given."""

    def __init__(self, config: Row, partition: TopicPartition) -> None:
        self.partition = partition
        self.rejected: dict[int, str] = {}  # Reasons by offset.
        self.sink: Any = configured({**config, "topics": [partition.topic]})
        self.sink.context = Context("copy", reject=self._reject, topic_ids={partition.topic: "id"})
        try:
            self.sink.open()
            self.offset = self.sink.offsets([partition]).get(partition, 0)
        except BaseException:
            self.sink.close()  # As a worker does.
            raise

    def _reject(self, rejected: Any, reason: str) -> None:
        self.rejected[place_of(rejected)[2]] = reason

    def write(self, *given: object) -> None:
        """Writes a batch of records, or of their values."""
        topic, partition = self.partition
        records = [
            (one if isinstance(one, ConnectRecord) else record(one)).replace(
                topic=topic, partition=partition, offset=offset
            )
            for offset, one in enumerate(given, self.offset)
        ]
        if type(self.sink).write is Sink.write:
            columns = [[getattr(one, name) for one in records] for name in ARROW_SCHEMA.names]
            # The oldest pyarrow cannot make such a dictionary from a list.
            columns[0] = pa.array(columns[0], pa.large_string()).dictionary_encode()
            self.sink.write_arrow(pa.table(columns, schema=ARROW_SCHEMA))
        else:
            self.sink.write(records)
        self.offset += len(records)


class Target(ABC):
    """A place to write to, which is read without pabal's code."""

    def __init__(self, kind: str, **settings: object) -> None:
        self.kind = kind
        self.config: Row = {"class": kind, **settings}
        self._tasks: list[Task] = []

    def task(self, partition: TopicPartition = ORDERS, **settings: object) -> Task:
        self._tasks.append(Task(self.config | settings, partition))
        return self._tasks[-1]

    def close(self) -> None:
        for task in self._tasks:
            task.sink.close()

    @abstractmethod
    def read(self, table: str = "orders") -> list[Row]:
        """Returns all rows and columns."""

    def rows(self, table: str = "orders") -> list[Row]:
        """Returns the rows by their id, without the columns about their records."""
        hidden = ("_topic", "_partition", "_offset", "_timestamp", "_key", "_op", "_unchanged")
        rows = sorted(self.read(table), key=lambda row: int(row.get("id") or 0))
        return [{name: row[name] for name in row if name not in hidden} for row in rows]

    def ids(self, table: str = "orders") -> list[int]:
        return sorted(int(row["id"]) for row in self.read(table))


class SqlTarget(Target):
    @abstractmethod
    def connect(self) -> Any: ...

    def execute(self, sql: str) -> list[Row]:
        with closing(self.connect()) as connection:
            cursor = connection.cursor()
            if self.kind == "mysql":
                cursor.execute("set sql_mode = 'ANSI_QUOTES'")
            if self.kind == "duckdb":  # Its own rows need pytz for times with a zone.
                result = cursor.sql(sql)
                return [] if result is None else result.to_arrow_table().to_pylist()
            cursor.execute(sql)
            names = [column[0] for column in cursor.description or ()]
            return [dict(zip(names, row)) for row in cursor.fetchall()] if names else []

    def read(self, table: str = "orders") -> list[Row]:
        return self.execute('select * from "' + table.replace('"', '""') + '"')


@cache
def reused_database(server: Server) -> str:
    """A database of PostgreSQL has hundreds of files, too many to make for each test."""
    with server.connect() as connection:
        connection.execute("create database reused")
    return "reused"


class ServerTarget(SqlTarget):
    def __init__(self, kind: str, server: Server) -> None:
        self.server = server
        self.database = reused_database(server) if kind == "postgres" else server.create_database()
        super().__init__(kind, dsn=server.dsn(self.database))
        if kind == "postgres":
            self.execute("drop schema public cascade; create schema public")

    def connect(self) -> Any:
        return self.server.connect(self.database)


class EmbeddedTarget(SqlTarget):
    def connect(self) -> Any:
        if self.kind == "sqlite":
            return sqlite3.connect(self.config["path"], isolation_level=None)
        import duckdb

        return duckdb.connect(self.config["path"]).execute("set autoinstall_known_extensions = 0")


def s3_options(config: Row) -> Row:
    return {name: value for name, value in config.items() if name not in ("class", "path")}


class FileTarget(Target):
    def files(self, topic: str = "orders") -> dict[str, bytes]:
        """Returns all files of a topic by their names, the hidden ones too."""
        folder = f"{self.config['path']}/{topic}"
        if "endpoint" not in self.config:
            return {path.name: path.read_bytes() for path in sorted(Path(folder).iterdir())}
        from obstore.store import from_url

        store = from_url(folder, client_options={"allow_http": True}, **s3_options(self.config))
        names = [found["path"] for found in store.list().collect()]
        return {name: bytes(store.get(name).bytes()) for name in names}

    def read(self, table: str = "orders") -> list[Row]:
        files = [data for name, data in self.files(table).items() if not name.startswith(".")]
        return [row for data in files for row in self._parse(data)]

    def arrow(self, table: str = "orders") -> pa.Table:
        files = [data for name, data in self.files(table).items() if not name.startswith(".")]
        return pa.concat_tables(pq.ParquetFile(pa.BufferReader(data)).read() for data in files)

    def _parse(self, data: bytes) -> Iterable[Row]:
        if self.kind == "parquet":
            return pq.ParquetFile(pa.BufferReader(data)).read(use_threads=False).to_pylist()
        if self.kind == "csv":
            return csv.DictReader(io.StringIO(data.decode(), newline=""))
        return map(json.loads, data.splitlines())


class DeltaTarget(Target):
    def table(self, name: str = "orders") -> Any:
        from deltalake import DeltaTable

        options = s3_options(self.config) | {"allow_http": "true"}
        return DeltaTable(self.config["path"].replace("{topic}", name), storage_options=options)

    def read(self, table: str = "orders") -> list[Row]:
        return self.arrow(table).to_pylist()

    def arrow(self, table: str = "orders") -> pa.Table:
        from deltalake import QueryBuilder

        query = QueryBuilder().register("t", self.table(table))
        return pa.table(query.execute("select * from t"))


class IcebergTarget(Target):
    def catalog(self) -> Any:
        from pyiceberg.catalog import load_catalog

        return load_catalog("default", **self.config["catalog"])

    def read(self, table: str = "orders") -> list[Row]:
        return self.arrow(table).to_pylist()

    def arrow(self, table: str = "orders") -> pa.Table:
        with self.catalog() as catalog:
            return catalog.load_table(f"shop.{table}").scan().to_arrow()


def make(name: str, folder: Path, fixture: Callable[[str], Any]) -> Target:
    """Returns a new target for a name in `ALL`. `fixture` provides the server that it needs."""
    kind, on_s3, _ = name.partition("-s3")
    s3 = fixture("s3") if on_s3 else {}
    path = f"s3://lake/{uuid.uuid4().hex}" if on_s3 else str(folder / kind)
    if kind in ("postgres", "mysql"):
        server = fixture(kind.replace("mysql", "mariadb"))
        return ServerTarget(kind, server)
    if kind in ("sqlite", "duckdb"):
        return EmbeddedTarget(kind, path=f"{path}.db")
    if kind == "delta":
        return DeltaTarget(kind, path=path + "/{topic}", **s3)
    if kind == "iceberg":
        catalog = {f"s3.{key.replace('_', '-')}": value for key, value in s3.items()}
        catalog |= {"uri": f"sqlite:///{folder}/{name}.db", "warehouse": path}
        return IcebergTarget(kind, table="shop.{topic}", catalog=catalog)
    return FileTarget(kind, path=path, **s3)
