"""The page with all rows, and its picture. Each figure and verdict comes from the results."""

from collections.abc import Iterator, Mapping
from itertools import chain
from pathlib import Path

from benchmarks.plots import Range, ranges
from benchmarks.report import number, table
from benchmarks.summary.brokers import DECOMPRESSING, KAFKA, LIMIT, WRITING
from benchmarks.summary.calls import CALLS, Call
from benchmarks.summary.cold_reads import ALONE, BYSTANDER
from benchmarks.summary.pages import Shown, filled
from benchmarks.summary.results import Figure, Result, percent
from benchmarks.summary.warm_producer import DISK, OWN_MEDIAN

PICTURED = ("brokers", "quiet", "others")
THOUSANDS = ("rate", DISK)  # The figures that are shown in thousands.


def _value(name: str, value: float) -> str:
    return number(value / 1000 if name in THOUSANDS else value) if value else ""


def _pair(result: Result, name: str) -> list[str]:
    """Pabal's figure, or that of a control, and the ratio."""
    figure = result[name]
    return [_value(name, figure.own or figure.other), figure.ranged]


def _compiler(result: Result) -> str:
    return percent(result.compiler_share) if result.compiler_share or result.peer == KAFKA else ""


def _table(
    shown: Shown,
    kind: str,
    columns: Mapping[str, str],
    *,
    having: str = "",
    has_peers: bool = False,
    has_compiler: bool = True,
) -> str:
    """Each of the columns, which are headings by figure, is followed by its ratio."""
    header = ["load", *["beside"] * has_peers]
    header += chain.from_iterable((heading, "ratio") for heading in columns.values())
    return table(
        [*header, *["compiler"] * has_compiler],
        (
            [
                shown.label(result),
                *[result.peer] * has_peers,
                *chain.from_iterable(_pair(result, name) for name in columns),
                *[_compiler(result)] * has_compiler,
            ]
            for result in shown.of_table(kind)
            if not having or having in result.figures
        ),
    )


def _compression(shown: Shown) -> str:
    return table(
        ("load", "processor s/GB", "decompressing", "writing", "ratio to the limit"),
        (
            [
                shown.label(result),
                number(result["cost"].own),
                *(number(result[part].other) for part in (DECOMPRESSING, WRITING)),
                result[LIMIT].ranged,
            ]
            for result in shown.of_table("brokers")
            if LIMIT in result.figures
        ),
    )


def _starts(shown: Shown) -> str:
    def cells(figure: Figure) -> list[str]:
        return [number(value) if value else "" for value in (figure.own, figure.other)]

    return table(
        ("event", "ms", "Kafka's", "MB", "Kafka's"),
        (
            [shown.label(result), *cells(result["milliseconds"]), *cells(result["megabytes"])]
            for result in shown.of_table("start")
        ),
    )


def _call(shown: Shown, call: Call) -> Iterator[str]:
    yield from (call.name, call.interface, call.peer)
    for size in ("small", "large"):
        if result := shown.results.get(call.row(size)):
            yield from (f"{result.count:,}{shown.mark(result)}", *_pair(result, "milliseconds"))
        else:
            yield from ("", "", "")


def _calls(shown: Shown) -> str:
    measured = (call for call in CALLS if {call.row("small"), call.row("large")} & {*shown.results})
    return table(
        ("task", "through", "beside", "small", "ms", "ratio", "large", "ms", "ratio"),
        (list(_call(shown, call)) for call in measured),
    )


def _conditions(shown: Shown) -> str:
    sentences = [f"The figures were measured on {shown.leading.conditions}."]
    for where, results in shown.elsewhere.items():
        names = "; ".join(f"*{result.name}*" for result in results)
        sentences.append(f"These rows were measured on {where}: {names}.")
    return " ".join(sentences)


def draw(shown: Shown, path: Path) -> None:
    """Writes the picture."""
    by_peer: dict[str, dict[str, list[Range | None]]] = {}
    for result in filter(lambda result: result.peer, chain(*map(shown.of_table, PICTURED))):
        by_peer.setdefault(result.peer, {f"beside {result.peer}": []})[shown.label(result)] = [
            Range(figure.ratios, figure.ratio, figure.verdict) if figure.ratios else None
            for figure in (result["rate"], result["cost"])
        ]
    rows = {label: cells for group in by_peer.values() for label, cells in group.items()}
    ranges(path, ("throughput (more is better)", "processor time (less is better)"), rows)


def text(shown: Shown) -> str:
    """Returns the page."""
    rate, cost = {"rate": "1,000 records/s"}, {"cost": "processor µs/record"}
    p50, p99 = {"p50": "p50 ms"}, {"p99": "p99 ms"}
    disturbance = {**p99, ALONE: "alone", BYSTANDER: "bystander"}
    return filled(
        "long_page.txt",
        version=shown.version,
        brokers=_table(shown, "brokers", {**rate, "cost": "processor s/GB"}),
        disk=_table(shown, "brokers", {DISK: "the disk alone"}, having=DISK, has_compiler=False),
        commits=_table(shown, "commits", {OWN_MEDIAN: "median commit, ms"}, has_compiler=False),
        latency=_table(shown, "brokers", {**p50, **p99, "p999": "p99.9 ms"}, having="p50"),
        disturbance=_table(shown, "brokers", disturbance, having=ALONE, has_compiler=False),
        compression=_compression(shown),
        quiet=_table(shown, "quiet", {**cost, **p50}),
        others=_table(shown, "others", {**rate, **cost}, has_peers=True),
        starts=_starts(shown),
        objects=_table(shown, "objects", {"cost": "µs"}, has_peers=True, has_compiler=False),
        calls=_calls(shown),
        conditions=_conditions(shown),
    )
