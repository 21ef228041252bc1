"""Measures pabal beside Apache Kafka; runs all benchmarks if no name is given."""

from __future__ import annotations

import argparse
import dataclasses
import importlib
from pathlib import Path

from benchmarks import page
from benchmarks.options import JOBS, KEY_COUNTS, Options
from benchmarks.servers import Kafka, makers

# Modules with a function run(runs) that prints a table.
TABLES = (
    *("start", "data_path", "replication", "latency", "durability", "partitions"),
    *("many_leaders", "failover", "groups", "group_scale", "clients", "simulator"),
    *("security", "lake", "change_capture", "verify", "faults", "waits", "balancing"),
    *("services", "roll", "replacing", "single_records"),
)
# Modules with a function run(options) that prints a table.
TABLES_WITH_OPTIONS = {
    "backups": "backups",
    "cliffs": "cliffs.sweep",
    "console": "console",
    "coordinators": "coordinators",
    "experiments": "experiments.trials",
    "timeline": "experiments.cost",
    "scrape": "scrape",
    "damage": "damage",
    "sick": "sick",
    "slow_disk": "slow_disk",
    "links": "links",
    "queues": "queues",
    "quiet": "quiet.cells",
    "failing_jobs": "failing_jobs",
    "search": "search",
    "tables": "tables",
    "change_frames": "change_frames",
    "reading": "reading",
    "advice": "advice",
    "csv_files": "csv_files",
    "streams": "streams.rows",
}
NAMES = (*page.SECTIONS, *TABLES, *TABLES_WITH_OPTIONS, "summary", "page")
PUBLISH = "publish"  # It changes committed files, so it runs only if it is named.


def parse_arguments() -> argparse.Namespace:
    """Returns the checked command line."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks", description=__doc__)
    add = parser.add_argument
    add(
        "names",
        nargs="*",
        metavar="NAME",
        help=f"of {', '.join(NAMES)}; or {PUBLISH}, which puts the saved rows of summary into the "
        "manual's pages",
    )
    add("--runs", type=int, help="runs of each figure (default 3, or 1 with --short)")
    add = parser.add_argument_group(f"options of summary, {', '.join(page.SECTIONS)}").add_argument
    add(
        "--short",
        action="store_true",
        help=f"short forms of {', '.join(page.SHORT_SECTIONS)}, in about ten minutes; "
        "with the name streams, the figures of the manual",
    )
    add(
        "--seconds",
        type=float,
        help="length of one measurement; warm-ups scale with it. In summary, the time for each "
        "row; in cliffs, for all of them",
    )
    add("--soak-minutes", type=float, metavar="MINUTES", help="for each server (default 30)")
    add(
        "--cell",
        action="append",
        default=[],
        metavar="TEXT",
        help="only rows of summary, shards, matrix, request_cost, cliffs, quiet and streams with "
        "TEXT in their name, whose ends are ^ and $; repeatable",
    )
    add("--resume", action="store_true", help="skip the saved rows of summary or matrix")
    add("--baseline", type=Path, metavar="PROGRAM", help="another pabal-server to compare with")
    add(
        "--baseline-python",
        type=Path,
        metavar="PROGRAM",
        help="a Python with another release of pabal, whose frames summary compares",
    )
    add("--no-kafka", action="store_true", help="do not run Apache Kafka")
    add(
        "--output",
        type=Path,
        default=Path("build/performance"),
        metavar="FOLDER",
        help="for plots and saved figures; the detailed page is FOLDER.md (default %(default)s)",
    )
    add(
        "--records",
        type=int,
        metavar="N",
        help="offsets in offsets, partitions in large_image, cycles in soak, or each input of "
        "summary, streams, links, queues, cliffs, quiet, failing_jobs, search, advice, csv_files, "
        "reading and tables",
    )
    add = parser.add_argument_group("options of streams --cell keys").add_argument
    add("--jobs", nargs="+", choices=JOBS, default=JOBS, help="the jobs of pabal (default all)")
    add(
        "--keys",
        nargs="+",
        type=int,
        default=KEY_COUNTS,
        metavar="N",
        help="its numbers of keys (default %(default)s); up to 10000 they share --records",
    )
    add("--kafka-jobs", nargs="+", choices=JOBS, default=(), help="by default those of --jobs")
    add("--kafka-keys", nargs="+", type=int, default=(), metavar="N", help="by default --keys")
    add(
        "--kafka-seconds",
        type=float,
        default=Options.kafka_seconds,
        metavar="SECONDS",
        help="time limit of a run of Kafka Streams, after its warm-up (default %(default)s)",
    )
    arguments = parser.parse_args()
    for name in arguments.names:
        if name not in (*NAMES, PUBLISH):
            parser.error(f"unknown benchmark {name}; expected one of {', '.join(NAMES)}")
    for name in ("runs", "seconds", "soak_minutes", "records", "kafka_seconds"):
        if (value := getattr(arguments, name)) is not None and value <= 0:
            parser.error(f"--{name.replace('_', '-')} must be positive, got {value}")
    if (least := min([*arguments.keys, *arguments.kafka_keys])) <= 0:
        parser.error(f"--keys and --kafka-keys must be positive, got {least}")
    if arguments.resume and set(arguments.names) - {PUBLISH} not in ({"matrix"}, {"summary"}):
        parser.error("--resume continues either summary or matrix: name one of them")
    for name in ("baseline", "baseline_python"):
        if (path := getattr(arguments, name)) and not path.is_file():
            parser.error(f"--{name.replace('_', '-')} {path} is not a file")
    return arguments


def main() -> None:
    """Runs the requested benchmarks."""
    arguments = parse_arguments()
    names = arguments.names or (page.SHORT_SECTIONS if arguments.short else NAMES)
    folder = arguments.output.resolve()
    measures_sections = any(name in ("summary", *page.SECTIONS) for name in names)
    options = Options(
        runs=arguments.runs or (1 if arguments.short else 3),
        short=arguments.short,
        seconds=arguments.seconds,
        soak_minutes=arguments.soak_minutes,
        records=arguments.records,
        cells=arguments.cell,
        baseline=arguments.baseline,
        baseline_python=arguments.baseline_python,
        kafka=measures_sections and not arguments.no_kafka and Kafka in makers(),
        jobs=arguments.jobs,
        keys=arguments.keys,
        kafka_jobs=arguments.kafka_jobs,
        kafka_keys=arguments.kafka_keys,
        kafka_seconds=arguments.kafka_seconds,
    )
    for name in names:
        if name == "summary":
            module = importlib.import_module("benchmarks.summary.rows")
            module.run(options, folder, resume=arguments.resume)
            continue
        if name == PUBLISH:
            importlib.import_module("benchmarks.summary.publishing").publish(folder)
            continue
        if name in TABLES:
            importlib.import_module(f"benchmarks.{name}").run(options.runs)
            continue
        if name in TABLES_WITH_OPTIONS:
            module = importlib.import_module(f"benchmarks.{TABLES_WITH_OPTIONS[name]}")
            module.run(dataclasses.replace(options, kafka=not arguments.no_kafka))
            continue
        if name in page.SECTIONS:
            page.measure(name, options, folder, resume=arguments.resume)
        print(f"Wrote {page.draw(folder)}\n", flush=True)


if __name__ == "__main__":
    main()
