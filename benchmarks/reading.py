"""What it costs to ask a topic for less than everything, as ratios of processor time.

The time includes all threads of the client, but not the broker.
"""

import time
from collections.abc import Callable
from contextlib import closing
from functools import partial

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal
from benchmarks.tables import PARTITIONS, RECORDS, SHORT_RECORDS, orders
from pabal.registry import Registry
from pabal.schemas import AvroSerializer

AVRO_TYPES = ("long", "string", "double", "boolean", "string")
FRAME_ROWS = 20_000
DISTINCT_AVRO_VALUES = 9000  # They are repeated, because encoding is slow and not measured.


def cost(work: Callable[[], object]) -> float:
    """Returns the processor seconds of a call."""
    began = time.process_time()
    work()
    return time.process_time() - began


def first_look(name: str, address: str, registry: str | None = None) -> object:
    """The first query of a new handle, which knows no columns yet."""
    import duckdb

    topic = pabal.Cluster.connect(address, registry=registry).topic(name)
    return duckdb.from_arrow(topic).limit(5).fetchall()


def write_avro(address: str, registry: str, count: int) -> None:
    """Writes the rows of `orders` as Avro."""
    rows = orders(DISTINCT_AVRO_VALUES)
    fields = [{"name": name, "type": AVRO_TYPES[at]} for at, name in enumerate(rows.columns)]
    schema = {"type": "record", "name": "Order", "fields": fields}
    serializer = AvroSerializer(schema, registry=registry, subject="avro-value")
    values, keys = list(map(serializer, rows.to_dicts())), list(rows["customer"])
    with pabal.Producer(address) as producer:
        for left in range(count, 0, -len(values)):
            producer.send_many("avro", values[:left], keys=keys[:left]).result()


def write_mixed_keys(topic: pabal.Topic, count: int) -> None:
    """Writes the rows of `orders`, half of them with keys like `1`, and half like `{"id":1}`."""
    import polars as pl

    rows = orders(count)
    topic.write(rows[: count // 2], key="id")
    for frame in rows[count // 2 :].iter_slices(FRAME_ROWS):
        topic.write(frame, keys=frame.select(pl.struct("id").struct.json_encode()).to_series())


def selections(topic: pabal.Topic, count: int) -> dict[str, Callable[[], object]]:
    """Returns ways to ask for less. The amounts are spread evenly from 100 to 1,000."""
    import polars as pl

    def lazy(where: pl.Expr) -> object:
        return topic.scan_polars().filter(where).collect()

    ways: dict[str, Callable[[], object]] = {
        "one column": partial(topic.to_polars, columns=["amount"]),
        "one key": partial(topic.to_polars, key="c1007"),
    }
    for percent in (1, 60, 99):
        bound = 100 + 9 * percent
        where = pl.col("amount") < bound
        ways |= {
            f"{percent}% by a text filter": partial(topic.to_polars, f"amount < {bound}"),
            f"{percent}% by a Polars expression": partial(topic.to_polars, where),
            f"{percent}% by a lazy frame": partial(lazy, where),
            f"{percent}% by `limit`": partial(topic.to_polars, limit=count * percent // 100),
        }
    return ways


def measure(report: Report, address: str, registry: str, count: int) -> None:
    """Adds one run to the report."""
    topic, unique, mixed = map(pabal.Cluster.connect(address).topic, ("orders", "unique", "mixed"))
    avro = pabal.Cluster.connect(address, registry=registry).topic("avro")
    avro.to_polars(limit=1)  # These two load the libraries.
    first_look("orders", address)
    everything = min(cost(topic.to_polars) for _ in range(2))
    report.add("everything, processor s", "pabal", everything)
    for name, work in selections(topic, count).items():
        report.add(f"{name} / everything", "pabal", cost(work) / everything, "≤ 1.2")
    for name, work in {
        "`latest`, 5,000 keys": partial(topic.to_polars, latest=True),
        "`latest`, all keys distinct": partial(unique.to_polars, latest=True),
        "`latest`, distinct keys in two spellings": partial(mixed.to_polars, latest=True),
    }.items():
        report.add(f"{name} / everything", "pabal", cost(work) / everything, "≤ 2")
    of_avro, filtered = cost(avro.to_polars), cost(partial(avro.to_polars, "amount < 640"))
    report.add("Avro / JSON", "pabal", of_avro / everything, "≤ 2")
    report.add("60% of Avro by a text filter / all of it", "pabal", filtered / of_avro, "≤ 1.2")
    of_frames = cost(partial(first_look, "orders", address))
    report.add("SQL's `limit 5` on many frames / everything", "pabal", of_frames / everything)
    by_headers = cost(partial(first_look, "avro", address, registry))
    report.add("SQL's `limit 5` on Avro / all of it", "pabal", by_headers / of_avro)


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    report = Report(f"Reading a part of {count:,} records")
    with closing(Pabal()) as server, Registry(address := f"127.0.0.1:{server.port}") as registry:
        with pabal.Admin(address) as admin:
            for name in ("orders", "unique", "mixed", "avro"):
                admin.create_topic(name, PARTITIONS)
        for frame in orders(count).iter_slices(FRAME_ROWS):
            pabal.Cluster.connect(address).topic("orders").write(frame, key="customer")
        pabal.Cluster.connect(address).topic("unique").write(orders(count), key="id")
        write_mixed_keys(pabal.Cluster.connect(address).topic("mixed"), count)
        write_avro(address, registry.url, count)
        for _ in range(options.runs):
            measure(report, address, registry.url, count)
    report.print()
