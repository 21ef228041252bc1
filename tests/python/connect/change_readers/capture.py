"""Sends seeded changes in PostgreSQL through the real Debezium, in each of its modes.

One worker of Kafka Connect runs a connector for each mode.
"""

import itertools
import json
import lzma
import random
from datetime import date, datetime, time
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

from python.connect.databases import Postgres
from system.ecosystem import kafka_connect

STORED = Path(__file__).with_name("debezium.json.xz")
LAST_ID = 1000

ORDERS = """
create table orders (
    id int primary key, item text, price numeric(10,2), rate numeric, day date, at timestamp,
    at_ms timestamp(3), zoned timestamptz, opens time, paid boolean, sizes numeric(6,1)[],
    note text, photo bytea, counts int[]
);
alter table orders alter note set storage external, alter photo set storage external,
    alter counts set storage external;
"""
PARSERS = {
    **dict.fromkeys(["price", "rate"], Decimal),
    **dict.fromkeys(["at", "at_ms", "zoned"], datetime.fromisoformat),
    "day": date.fromisoformat,
    "opens": time.fromisoformat,
    "sizes": lambda sizes: list(map(Decimal, sizes)),
    "photo": bytes.fromhex,
}


class Mode(NamedTuple):
    has_schemas: bool
    deletes: str  # Besides the first two, the modes of ExtractNewRecordState.
    decimals: str  # "numeric" is JsonConverter's other spelling of "precise".
    times: str

    @property
    def name(self):
        return "_".join(["schemas" if self.has_schemas else "bare", *self[1:]]).replace("-", "_")

    @property
    def topic(self):
        return f"{self.name}.public.orders"

    def settings(self):
        settings = {
            "tombstones.on.delete": self.deletes != "no-tombstones",
            "decimal.handling.mode": self.decimals.replace("numeric", "precise"),
            "time.precision.mode": self.times,
        }
        for part in ("key.converter", "value.converter"):
            settings[part] = "org.apache.kafka.connect.json.JsonConverter"
            settings[f"{part}.schemas.enable"] = self.has_schemas
            if self.decimals == "numeric":
                settings[f"{part}.decimal.format"] = "NUMERIC"
        if self.deletes not in DELETES[:2]:
            settings["transforms"] = "flat"
            settings["transforms.flat.type"] = "io.debezium.transforms.ExtractNewRecordState"
            settings["transforms.flat.delete.tombstone.handling.mode"] = self.deletes
        return settings


DELETES = (
    *("envelope", "no-tombstones"),
    *("tombstone", "drop", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"),
)
DECIMALS = ("precise", "string", "double", "numeric")
TIMES = (
    *("adaptive", "isostring", "connect", "adaptive_time_microseconds"),
    *("nanoseconds", "microseconds"),
)
# Each value of each setting occurs with and without schemas.
MODES = [
    Mode(has_schemas, *settings)
    for has_schemas in (True, False)
    for settings in zip(DELETES, itertools.cycle(DECIMALS), itertools.cycle(TIMES))
]


class Orders:
    """A table with three large columns, which PostgreSQL leaves out of most updates."""

    def __init__(self, database, seed):
        self._database, self._random = database, random.Random(seed)
        self._ids = itertools.count(1)
        database.execute(ORDERS)
        for _ in range(6):
            self._insert(next(self._ids))

    def change(self):
        for step in self._random.sample("iiiidddrr" + "u" * 20, 29):
            chosen = self._random.choice(self.rows())["id"]
            if step == "u":
                name, value = self._random.choice(list(self._values().items()))
                statement = f"update orders set {name} = %s where id = %s"
                self._database.execute(statement, [value, chosen])
            if step in "dr":
                self._database.execute("delete from orders where id = %s", [chosen])
            if step in "ir":
                self._insert(chosen if step == "r" else next(self._ids))
        self._insert(LAST_ID)

    def rows(self):
        cursor = self._database.execute("select * from orders order by id")
        names = [column.name for column in cursor.description]
        return [dict(zip(names, row, strict=True)) for row in cursor]

    def _insert(self, order_id):
        values = [order_id, *self._values().values()]
        marks = ",".join(["%s"] * len(values))
        self._database.execute(f"insert into orders values ({marks})", values)

    def _values(self):
        number = self._random.randrange
        day = f"{self._random.choice([1931, 2026, 2100])}-{number(1, 13)}-{number(1, 29)}"
        clock = f"{number(24)}:{number(60)}:{number(60)}.{number(10**6):06}"
        values = {
            "item": self._random.choice(["tea", 'a "녹차"\n', ""]),
            "price": Decimal(number(-9000, 40_000)).scaleb(-2),
            "rate": Decimal(number(-(10**9), 10**9)).scaleb(-number(6)),
            "day": day,
            "at": f"{day} {clock}",
            "at_ms": f"{day} {clock}",
            "zoned": f"{day} {clock}+09",
            "opens": clock,
            "paid": bool(number(2)),
            "sizes": [Decimal(number(999)).scaleb(-1) for _ in range(number(3))],
            "note": f"{number(1000):03}" * 800,
            "photo": self._random.randbytes(3) * 800,
            "counts": [number(9)] * 600,
        }
        return {name: value if number(8) else None for name, value in values.items()}


def run_debezium(cluster, folder, seed):
    """Fills the topic of each mode, and returns the final rows of the table."""
    at_least_once = {"exactly.once.source.support": "disabled"}
    with (
        Postgres(max_wal_senders=40) as postgres,
        postgres.connect(name := postgres.create_database()) as database,
        kafka_connect.started(cluster.bootstrap_servers, folder, at_least_once) as worker,
    ):
        orders = Orders(database, seed)
        database.execute("create publication dbz_publication for all tables")
        topics = [cluster.create_topic(mode.topic) for mode in MODES]
        for mode in MODES:
            config = kafka_connect.debezium_config(postgres.dsn(name), mode.name)
            worker.create(mode.name, config | mode.settings())
        for topic in topics:
            topic.wait_for(len(orders.rows()), timeout=300)
        orders.change()
        for topic in topics:
            topic.wait_for(key=LAST_ID, timeout=300)
        return orders.rows()


def store(cluster, rows):
    def text(value):
        return value.hex() if isinstance(value, bytes) else str(value)

    topics = {
        mode.topic: [
            (row.key, row.value, [(name, value.decode()) for name, value in row.headers])
            for row in cluster.topic(mode.topic).read(value_deserializer="string")
        ]
        for mode in MODES
    }
    STORED.write_bytes(lzma.compress(json.dumps([rows, topics], default=text).encode()))


def replay(cluster):
    """Does the same as `run_debezium` with the stored records, in two partitions."""
    rows, topics = json.loads(lzma.decompress(STORED.read_bytes()))
    with cluster.producer() as producer:
        for topic, records in topics.items():
            cluster.create_topic(topic, partitions=2)
            for key, value, headers in records:
                producer.send(topic, value, key=key, headers=dict(headers))
    return [
        row | {name: parse(row[name]) for name, parse in PARSERS.items() if row[name] is not None}
        for row in rows
    ]
