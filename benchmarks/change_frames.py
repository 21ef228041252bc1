"""Debezium's records as a typed frame, beside confluent-kafka with `json.loads`.

Each step runs warm in a process of its own, whose processor time does not include the broker.
"""

import base64
import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from decimal import Decimal
from functools import partial
from typing import Any

import polars as pl

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal

RECORDS, SHORT_RECORDS = 300_000, 50_000
SOURCE = {
    "version": "3.6.3.Final",
    "connector": "postgresql",
    "name": "shop",
    "db": "shop",
    "ts_ms": 1798873811524,
    "ts_us": 1798873811524609,
    "ts_ns": 1798873811524609000,
    "snapshot": "false",
    "sequence": '["22258912","22258912"]',
    "schema": "public",
    "table": "orders",
    "txId": 735,
    "lsn": 22258912,
    "xmin": None,
}
MONEY = {"scale": "2", "connect.decimal.precision": "10"}
COLUMNS: dict[str, Any] = {
    "id": {"type": "int32"},
    "country": {"type": "string"},
    "price": {
        "type": "bytes",
        "name": "org.apache.kafka.connect.data.Decimal",
        "parameters": MONEY,
    },
    "day": {"type": "int32", "name": "io.debezium.time.Date"},
    "at": {"type": "int64", "name": "io.debezium.time.MicroTimestamp"},
}


def struct(fields: dict[str, Any]) -> dict[str, Any]:
    """Returns a schema of Kafka Connect."""
    listed = [kind | {"optional": True, "field": name} for name, kind in fields.items()]
    return {"type": "struct", "fields": listed}


def changes(count: int) -> Iterator[tuple[str, str]]:
    """Yields keys and values in the form of Debezium's defaults."""
    text, number = {"type": "string"}, {"type": "int64"}
    source = {name: text if isinstance(value, str) else number for name, value in SOURCE.items()}
    rows = dict.fromkeys(["before", "after"], struct(COLUMNS))
    encode = json.JSONEncoder(separators=(",", ":")).encode
    of_value = encode(struct(rows | {"source": struct(source), "op": text, "ts_ms": number}))
    of_key = encode(struct({"id": COLUMNS["id"]}))
    for index in range(count):
        price = base64.b64encode((index % 30_000).to_bytes(2, "big")).decode()
        values = index, "KR", price, 20_000 + index % 500, 1772359200123456 + 1001 * index
        row = dict(zip(COLUMNS, values, strict=True))
        payload = {"before": None, "after": row, "source": SOURCE, "op": "c", "ts_ms": index}
        yield (
            f'{{"schema":{of_key},"payload":{{"id":{index}}}}}',
            f'{{"schema":{of_value},"payload":{encode(payload)}}}',
        )


def read_with_confluent(address: str, count: int) -> pl.DataFrame:
    """The loop that ``unwrap=True`` replaces. It knows the types in advance."""
    from confluent_kafka import Consumer, TopicPartition

    settings = {"bootstrap.servers": address, "group.id": "bench", "fetch.queue.backoff.ms": "10"}
    parts = []
    with closing(Consumer(dict(settings))) as consumer:
        consumer.assign([TopicPartition("changes", 0, 0)])
        while count:
            messages = consumer.consume(min(count, 10_000))
            rows = [json.loads(message.value() or b"")["payload"]["after"] for message in messages]
            for row in rows:
                cents = int.from_bytes(base64.b64decode(row["price"]), "big", signed=True)
                row["price"] = Decimal(cents).scaleb(-2)
            parts.append(pl.DataFrame(rows).cast({"day": pl.Date, "at": pl.Datetime("us")}))
            count -= len(messages)
    return pl.concat(parts)


def measure(step: str, address: str, count: int) -> None:
    """Prints the processor seconds of a step's second run."""
    steps: dict[str, Callable[[], object]] = {
        "unwrap": partial(
            pabal.Cluster.connect(address).topic("changes").to_polars, unwrap=True, metadata=False
        ),
        "confluent": partial(read_with_confluent, address, count),
    }
    steps[step]()
    began = time.process_time()
    steps[step]()
    print(time.process_time() - began)


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    report = Report(f"{count:,} records of Debezium as a frame")
    with closing(Pabal()) as server:
        address = f"127.0.0.1:{server.port}"

        def seconds(step: str) -> float:
            command = [sys.executable, "-m", "benchmarks.change_frames", step, address, str(count)]
            return float(subprocess.check_output(command))

        with pabal.Admin(address) as admin, pabal.Producer(address) as producer:
            admin.create_topic("changes", 1)
            for key, value in changes(count):
                producer.send("changes", value, key=key)
        topic = pabal.Cluster.connect(address).topic("changes")
        first = topic.to_polars(unwrap=True, metadata=False, limit=100)
        assert first.rows() == read_with_confluent(address, len(first)).rows()
        for _ in range(options.runs):
            own, other = seconds("unwrap"), seconds("confluent")
            report.add("records per processor s", "pabal", count / own)
            report.add("the same with confluent-kafka", "pabal", count / other)
            report.add("times as many", "pabal", other / own, "≥ 3")
    report.print()


if __name__ == "__main__":
    measure(sys.argv[1], sys.argv[2], int(sys.argv[3]))
