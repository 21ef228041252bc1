"""The ways to fill a topic. Each writes the samples that its input can hold, and names them."""

import csv
import json
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd
import polars as pl
import pyarrow.parquet as pq
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

import pabal
from pabal.connect import CsvSource, PostgresSource
from pabal.schemas import AvroSerializer, ProtobufSerializer
from pabal.streams import col
from python.connect.databases import Postgres
from python.connect.matrix.samples import SAMPLES, Row, rows_with, table_with

_TABLE_TOPIC = "database.public.t"
_OF_ARROW = [name for name, sample in SAMPLES.items() if sample.type]
_PLAIN = ["boolean", "int64", "float64", "text", "digits"]
_OF_JSON = [*_PLAIN, "integers"]
_OF_CSV = [*_PLAIN, "int32", "money", "numeric", "date", "naive", "utc"]
_CSV_TYPES = {"int32": "int32", "money": "decimal(8,2)", "digits": "text"}
_OF_PYTHON = [
    *(*_OF_JSON, "numeric", "bytes", "date", "clock", "naive", "utc", "seoul", "duration"),
    *("dates", "structure"),
]
_AVRO_DATE = {"type": "int", "logicalType": "date"}
_AVRO_NAIVE = {"type": "long", "logicalType": "local-timestamp-micros"}
_OF_AVRO = {
    "boolean": "boolean",
    "int32": "int",
    "int64": "long",
    "float32": "float",
    "float64": "double",
    "money": {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 2},
    "text": "string",
    "digits": "string",
    "bytes": "bytes",
    "date": _AVRO_DATE,
    "clock": {"type": "long", "logicalType": "time-micros"},
    "naive": _AVRO_NAIVE,
    "utc": {"type": "long", "logicalType": "timestamp-micros"},
    "integers": {"type": "array", "items": "long"},
    "dates": {"type": "array", "items": _AVRO_DATE},
    "structure": {"type": "record", "name": "At", "fields": [{"name": "at", "type": _AVRO_NAIVE}]},
}
_OF_PROTOBUF = {
    "boolean": "BOOL",
    "int32": "INT32",
    "int64": "INT64",
    "uint64": "UINT64",
    "float32": "FLOAT",
    "float64": "DOUBLE",
    "text": "STRING",
    "digits": "STRING",
    "bytes": "BYTES",
    "utc": "MESSAGE",
}
_OF_POSTGRES = {
    "boolean": "boolean",
    "int32": "integer",
    "int64": "bigint",
    "float32": "real",
    "float64": "float8",
    "money": "numeric(8,2)",
    "numeric": "numeric",
    "text": "text",
    "digits": "text",
    "bytes": "bytea",
    "date": "date",
    "clock": "time",
    "naive": "timestamp",
    "utc": "timestamptz",
    "integers": "bigint[]",
    "dates": "date[]",
}


@dataclass
class Bench:
    """The servers, and the fields of the key with which all topics of the cluster are written."""

    cluster: pabal.Cluster
    worker: pabal.connect.Worker
    postgres: Postgres
    folder: Path
    key: list[str]

    def write(self, topic: str, data: object, **options: Any) -> None:
        self.cluster.create_topic(topic).write(data, key=self.key or None, **options)

    def produce(self, topic: str, names: list[str], encode: Callable[[Row], Any]) -> list[str]:
        """Sends records as another client does, without pabal's headers."""
        with self.cluster.producer() as producer:
            for row in rows_with(names):
                fields = {name: row[name] for name in self.key}
                key = json.dumps(fields if len(fields) > 1 else row["id"]) if fields else None
                producer.send(topic, encode(row), key=key)
        return names

    def run(self, name: str, connector: Any) -> None:
        """Runs a connector until it has caught up."""
        self.worker.create(name, connector)
        try:
            self.worker.wait_until_caught_up(timeout=120, on_error="skip")
        finally:
            self.worker.delete(name)


def _arrow(bench: Bench, topic: str) -> list[str]:
    bench.write(topic, table_with(_OF_ARROW))
    return _OF_ARROW


def _polars(bench: Bench, topic: str) -> list[str]:
    names = [name for name in _OF_ARROW if name != "clock"]  # Polars has only nanoseconds for it.
    bench.write(topic, pl.from_arrow(table_with(names)))
    return names


def _pandas(bench: Bench, topic: str) -> list[str]:
    names = [name for name in _OF_ARROW if name != "money"]
    integers = {SAMPLES[name.lower()].type: name for name in ("Int8", "Int32", "Int64", "UInt64")}
    dtypes = {kind: pd.api.types.pandas_dtype(name) for kind, name in integers.items()}
    frame = table_with(names).to_pandas(types_mapper=dtypes.get)
    bench.write(topic, frame.assign(numeric=[row["numeric"] for row in rows_with(["numeric"])]))
    return [*names, "numeric"]


def _dicts(bench: Bench, topic: str) -> list[str]:
    bench.write(topic, rows_with(_OF_PYTHON))
    return _OF_PYTHON


def _parquet(bench: Bench, topic: str) -> list[str]:
    pq.write_table(table_with(_OF_ARROW), path := bench.folder / "rows.parquet")
    bench.write(topic, path)
    return _OF_ARROW


def _csv_file(bench: Bench) -> Path:
    rows = rows_with(_OF_CSV)
    with (path := bench.folder / "rows.csv").open("w", newline="", encoding="utf-8") as file:
        csv.writer(file).writerows([list(rows[0]), *(row.values() for row in rows)])
    return path


def _csv(bench: Bench, topic: str) -> list[str]:
    bench.write(topic, _csv_file(bench), types=_CSV_TYPES)
    return _OF_CSV


def _json_lines(bench: Bench, topic: str) -> list[str]:
    path = bench.folder / "rows.jsonl"
    path.write_text("\n".join(map(json.dumps, rows_with(_OF_JSON))))
    bench.write(topic, path)
    return _OF_JSON


def _json(bench: Bench, topic: str) -> list[str]:
    return bench.produce(topic, _OF_JSON, json.dumps)


def _avro(bench: Bench, topic: str) -> list[str]:
    types = {"id": "long", "shop": "string"} | {n: ["null", kind] for n, kind in _OF_AVRO.items()}
    fields = [{"name": name, "type": kind} for name, kind in types.items()]
    schema = {"type": "record", "name": "Row", "fields": fields}
    serializer = AvroSerializer(schema, registry=bench.cluster.registry().url)
    return bench.produce(topic, list(_OF_AVRO), partial(serializer.for_topic, topic=topic))


def _protobuf(bench: Bench, topic: str) -> list[str]:
    imported = timestamp_pb2.DESCRIPTOR
    file = descriptor_pb2.FileDescriptorProto(name="row.proto", dependency=[imported.name])
    fields = file.message_type.add(name="Row").field
    for name, kind in {"id": "INT64", "shop": "STRING", **_OF_PROTOBUF}.items():
        fields.add(name=name, number=len(fields) + 1, type=f"TYPE_{kind}", label="LABEL_OPTIONAL")
    fields[-1].type_name = ".google.protobuf.Timestamp"
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(imported.serialized_pb)
    pool.Add(file)
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("Row"))
    encode = ProtobufSerializer(message, registry=bench.cluster.registry().url).for_topic
    return bench.produce(topic, list(_OF_PROTOBUF), lambda row: encode(message(**row), topic))


def _file_source(bench: Bench, topic: str) -> list[str]:
    source = CsvSource(_csv_file(bench), topic, key=bench.key, types=_CSV_TYPES, settle_seconds=0)
    bench.run(topic, source)
    return _OF_CSV


def _database(bench: Bench, topic: str) -> list[str]:
    database = bench.postgres.create_database()
    columns = ", ".join(f'"{name}" {kind}' for name, kind in _OF_POSTGRES.items())
    key = f", primary key ({', '.join(bench.key)})" if bench.key else ""
    with closing(bench.postgres.connect(database)) as connection:
        connection.execute(f"create table t (id bigint, shop text, {columns}{key})")
        connection.execute("alter table t replica identity full")
        for row in rows_with(_OF_POSTGRES):
            marks = ", ".join(["%s"] * len(row))
            connection.execute(f"insert into t values ({marks})", list(row.values()))
    bench.run("database", PostgresSource(bench.postgres.dsn(database), slot=database))
    return list(_OF_POSTGRES)


def _program(bench: Bench, topic: str) -> list[str]:
    app = pabal.Streams("writer", bootstrap_servers=bench.cluster)
    rows = app.stream(_TABLE_TOPIC)
    if bench.key:
        others = [col(name).last() for name in rows.columns if name not in bench.key]
        rows = rows.group_by(*bench.key).agg(*others)
    rows.to(topic)
    app.run(until="end")
    return list(_OF_POSTGRES)


# By the names of their topics.
WRITERS = {
    "arrow": _arrow,
    "polars": _polars,
    "pandas": _pandas,
    "dicts": _dicts,
    "parquet": _parquet,
    "csv": _csv,
    "json_lines": _json_lines,
    "json": _json,
    "avro": _avro,
    "protobuf": _protobuf,
    "file_source": _file_source,
    _TABLE_TOPIC: _database,
    "program": _program,
}
