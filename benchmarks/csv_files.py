"""A clean CSV file into a topic, beside the way through `polars.read_csv`.

The processor time includes all threads of the client, but neither the imports nor the broker.
"""

import time
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal
from benchmarks.tables import PARTITIONS, RECORDS, SHORT_RECORDS, orders


def write_files(folder: Path, count: int) -> dict[str, Path]:
    """Returns a file of orders, and one that also has the cells that cost most to check."""
    import polars as pl

    plain, mixed, number = folder / "plain.csv", folder / "mixed.csv", pl.col("id")
    (frame := orders(count)).write_csv(plain)
    frame.with_columns(
        id=pl.format("ORD-{}", number),
        at=pl.from_epoch(number * 100).dt.replace_time_zone("UTC"),
        share=number.sqrt(),
        delay=pl.when(number % 20 > 0).then(number % 300),
    ).write_csv(mixed, null_value="NA")
    return {"orders": plain, "with text ids, times, long floats and NA": mixed}


def seconds(topic: pabal.Topic, path: Path) -> tuple[float, float]:
    """Returns the processor time of writing the file itself, and that through Polars."""
    import polars as pl

    began = time.process_time()
    topic.write(path, key="customer", null_values=["NA"])
    between = time.process_time()
    topic.write(pl.read_csv(path, null_values=["NA"], try_parse_dates=True), key="customer")
    return between - began, time.process_time() - between


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    report = Report(f"A CSV file of {count:,} rows into a topic")
    with TemporaryDirectory() as folder:
        for name, path in [*write_files(Path(folder), count).items()] * options.runs:
            with closing(Pabal()) as server:
                with pabal.Admin(address := f"127.0.0.1:{server.port}") as admin:
                    admin.create_topic("orders", PARTITIONS)
                topic = pabal.Cluster.connect(address).topic("orders")
                topic.write(orders(10), key="customer")  # Loads the libraries.
                own, other = seconds(topic, path)
            report.add(f"{name}, rows per processor s", "pabal", count / own)
            report.add(f"{name}, cost / that through Polars", "pabal", own / other, "≤ 3")
    report.print()
