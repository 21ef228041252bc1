"""Writes the page and its picture. Every figure and every verdict comes from the results."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from statistics import median

from benchmarks.page import markdown
from benchmarks.plots import Range, ranges
from benchmarks.report import number, table
from benchmarks.summary.brokers import DECOMPRESSING, KAFKA, WRITING
from benchmarks.summary.calls import CALLS
from benchmarks.summary.cold_reads import ALONE, BYSTANDER
from benchmarks.summary.programs import RAW
from benchmarks.summary.turns import PABAL, WARM_SHARE, Run, compiler_share
from benchmarks.summary.warm_producer import DISK

TEMPLATE = Path(__file__).with_name("template.txt")
CALLS_SECTION = re.compile(r"(?:## Calls\n.*)?## Where pabal is not ahead\n", re.DOTALL)
LABELS = {"rate": "throughput", "cost": "processor time"}
PERCENTILES = {"p50": "p50", "p99": "p99", "p999": "p99.9"}
MARGIN = 1.1  # Two runs of the same program differ by about this factor.
# The typical loads that the README quotes, by row and figure.
HEADLINES = {
    ("Java producer", "cost"): "Under Kafka's Java producer at full speed, a pabal broker needs "
    "**{} times the processor time** of a warm Kafka's, although only pabal syncs each record.",
    ("1 replica, 1,000 records/s", "p99"): "At 1,000 records a second, it has "
    "**{} times the p99 latency**.",
}


@dataclass(frozen=True)
class Result:
    """The runs of a row, by side."""

    name: str
    runs: Mapping[str, Sequence[Run]]
    is_of_brokers: bool = False
    is_quiet: bool = False
    is_of_objects: bool = False
    is_of_calls: bool = False

    @property
    def peer(self) -> str:
        """The name of the other side; empty if there is none."""
        return next((side for side in self.runs if side != PABAL), "")

    @property
    def compiler_share(self) -> float:
        """The share of the other side's processor time that went into compiling."""
        return compiler_share(self.runs.get(self.peer, ()))

    def own(self, figure: str) -> float:
        """The median of one of pabal's figures, a field of `Run`."""
        return median(float(getattr(run, figure)) for run in self.runs[PABAL])

    def ratios(self, figure: str) -> list[float]:
        """For each pair of runs, pabal's figure divided by the other side's; in rising order."""
        if not self.peer or not self.own(figure):
            return []
        pairs = zip(self.runs[PABAL], self.runs[self.peer], strict=True)
        return sorted(getattr(ours, figure) / getattr(theirs, figure) for ours, theirs in pairs)

    def has(self, detail: str) -> bool:
        """Whether pabal's runs have this key in their details."""
        return detail in self.runs[PABAL][0].details

    def beside(self, figure: str, *details: str) -> list[str]:
        """Cells for these details of pabal's runs, and one for the figure divided by their sum."""
        runs = self.runs[PABAL]
        ratios = [getattr(run, figure) / sum(map(run.details.__getitem__, details)) for run in runs]
        medians = [number(median(run.details[detail] for run in runs)) for detail in details]
        return [*medians, f"**{_short(median(ratios))}** ({_span(ratios)})"]

    def verdict(self, figure: str) -> str:
        """Returns "ahead" or "behind" if all pairs agree and the median is clear."""
        gains = [ratio if figure == "rate" else 1 / ratio for ratio in self.ratios(figure)]
        if min(gains) > 1 and median(gains) >= MARGIN:
            return "ahead"
        return "behind" if max(gains) < 1 and median(gains) <= 1 / MARGIN else "inconclusive"

    def cells(self, figures: Iterable[str] = LABELS) -> list[str]:
        """These figures, each with its ratio, and the compiler's share."""
        cells = []
        for figure in figures:
            own, ratios = self.own(figure), self.ratios(figure)
            cells.append(number(own / 1000 if figure == "rate" else own) if own else "")
            cells.append(f"**{_short(median(ratios))}** ({_span(ratios)})" if ratios else "")
        has_compiler = self.compiler_share or self.peer == KAFKA
        return [*cells, percent(self.compiler_share) if has_compiler else ""]

    def line(self) -> str:
        """The row as it is printed while the others are measured."""
        labels = ("thousand records/s", "ratio", "processor time", "ratio", *_latency_columns())
        cells = self.cells([*LABELS, *PERCENTILES])
        named = (f"{label} {cell}" for label, cell in zip(labels, cells, strict=True) if cell)
        disk = (
            ["disk alone {}, ratio {}".format(*self.beside("rate", DISK))] if self.has(DISK) else []
        )
        return f"{self.name}: {', '.join((*named, *disk)).replace('**', '')}"


def _latency_columns() -> list[str]:
    pairs = ((f"{label} ms", "ratio") for label in PERCENTILES.values())
    return [*chain.from_iterable(pairs), "compiler"]


def _short(ratio: float) -> str:
    return f"{ratio:.2f}" if 0.1 <= ratio < 10 else f"{ratio:.3f}" if ratio < 1 else f"{ratio:.0f}"


def _span(ratios: Sequence[float]) -> str:
    return f"{_short(min(ratios))} - {_short(max(ratios))}"


def percent(share: float) -> str:
    """The compiler's share, with a mark if the JVM was not warm."""
    return f"{share:.1%}" + " †" * (share >= WARM_SHARE)


def _headline(brokers: Sequence[Result]) -> str:
    warm = {one.name: one for one in brokers if one.peer and one.compiler_share < WARM_SHARE}
    sentences = [
        sentence.format(_short(median(warm[name].ratios(figure))))
        for (name, figure), sentence in HEADLINES.items()
        if name in warm
    ]
    return " ".join(sentences) or "The typical loads were not compared with a warm Apache Kafka."


def _warmth(results: Sequence[Result]) -> str:
    cold_count = sum(result.compiler_share >= WARM_SHARE for result in results)
    if not cold_count:
        return ""
    rows = "the row" if cold_count == 1 else f"the {cold_count} rows"
    return (
        f"**In {rows} with †, the compiler did not get below {WARM_SHARE:.0%} in the time "
        "for the warm-up, which favours pabal.**"
    )


def _shortfalls(results: Sequence[Result]) -> Iterator[str]:
    for result in results:
        # One row of the objects is measured by the clock, and not in processor time.
        labels = {"cost": "time"} if result.is_of_objects else LABELS | PERCENTILES
        parts = [
            f"{result.verdict(figure)} in {label} ({_short(median(ratios))})"
            for figure, label in labels.items()
            if (ratios := result.ratios(figure)) and result.verdict(figure) != "ahead"
        ]
        if parts:
            yield f"- *{result.name}*, beside {result.peer}: {', '.join(parts)}."


def _picture(path: Path, results: Sequence[Result]) -> str:
    rows: dict[str, list[Range | None]] = {}
    for result in (result for result in results if result.peer):
        rows.setdefault(f"beside {result.peer}", [])
        rows[result.name] = [
            Range(ratios, _short(median(ratios)), result.verdict(figure))
            if (ratios := result.ratios(figure))
            else None
            for figure in LABELS
        ]
    if not rows:
        return ""
    ranges(path, ("throughput (more is better)", "processor time (less is better)"), rows)
    return f"![pabal's throughput and processor time, divided by the other side's]({path.name})"


def _compression(results: Sequence[Result]) -> str:
    return table(
        ("load", "processor s/GB", "decompressing", "writing", "ratio to the limit"),
        (
            [
                result.name,
                number(result.own("cost")),
                *result.beside("cost", DECOMPRESSING, WRITING),
            ]
            for result in results
            if result.has(WRITING)
        ),
    )


def _disturbance(results: Sequence[Result]) -> str:
    return table(
        ("load", "p99 ms", "ratio to Kafka", "alone", "ratio", "bystander", "ratio"),
        (
            [
                result.name,
                *result.cells(["p99"])[:-1],
                *result.beside("p99", ALONE),
                *result.beside("p99", BYSTANDER),
            ]
            for result in results
        ),
    )


def _call_cells(result: Result | None) -> list[str]:
    if result is None:
        return ["", "", "not measured"]
    size = result.runs[PABAL][0].details["size"]
    ratios = [1 / ratio for ratio in result.ratios("rate")]
    milliseconds = 1000 * size / result.own("rate")
    return [f"{size:,.0f}", number(milliseconds), f"**{_short(median(ratios))}** ({_span(ratios)})"]


def _calls(results: Sequence[Result]) -> str:
    by_name = {result.name: result for result in results}
    return table(
        ("task", "through", "beside", "small", "ms", "ratio", "large", "ms", "ratio"),
        (
            [
                *(call.name, call.interface, call.peer),
                *_call_cells(by_name.get(call.row("small"))),
                *_call_cells(by_name.get(call.row("large"))),
            ]
            for call in CALLS
        ),
    )


def _wrapped(text: str) -> str:
    """Tables and lists keep their lines; prose is wrapped again."""
    parts = filter(None, text.strip().split("\n\n"))
    return markdown([p if p.startswith(("|", "- ")) else " ".join(p.split()) for p in parts])


def replace_calls(path: Path, results: Sequence[Result], conditions: str) -> None:
    """Writes the section of the calls, and keeps the rest of the page."""
    (template,) = CALLS_SECTION.findall(TEMPLATE.read_text(encoding="utf-8"))
    section = _wrapped(template.format(calls=_calls(results), conditions=conditions))
    text, count = CALLS_SECTION.subn(lambda _: section, path.read_text(encoding="utf-8"))
    if not count:
        raise SystemExit(f"{path} is not a page that summary has written")
    path.write_text(text, encoding="utf-8")


def write(path: Path, results: Sequence[Result], conditions: str) -> None:
    """Writes the page, and the picture beside it."""
    calls = [result for result in results if result.is_of_calls]
    brokers = [result for result in results if result.is_of_brokers]
    limit = [result for result in results if result.peer == RAW]
    quiet = [result for result in results if result.is_quiet]
    objects = [result for result in results if result.is_of_objects]
    placed = (*brokers, *limit, *quiet, *objects, *calls)
    others = [result for result in results if result not in placed]
    ordered = [*brokers, *quiet, *limit, *others]
    text = TEMPLATE.read_text(encoding="utf-8").format(
        headline=_headline(brokers),
        picture=_picture(path.with_suffix(".svg"), ordered),
        brokers=table(
            ("load", "1,000 records/s", "ratio", "processor s/GB", "ratio", "compiler"),
            ([result.name, *result.cells()] for result in (*brokers, *limit)),
        ),
        latency=table(
            ("load", *_latency_columns()),
            ([result.name, *result.cells(PERCENTILES)] for result in brokers if result.own("p50")),
        ),
        disturbance=_disturbance([result for result in brokers if result.has(ALONE)]),
        compression=_compression(brokers),
        quiet=table(
            ("load", "processor µs/record", "ratio", "p50 ms", "ratio", "compiler"),
            ([result.name, *result.cells(("cost", "p50"))] for result in quiet),
        ),
        warmth_of_quiet=_warmth(quiet),
        warmth_of_brokers=_warmth(brokers),
        warmth_of_others=_warmth(others),
        others=table(
            (
                "job",
                "beside",
                "1,000 records/s",
                "ratio",
                "processor µs/record",
                "ratio",
                "compiler",
            ),
            ([result.name, result.peer or "nothing", *result.cells()] for result in others),
        ),
        objects=table(
            ("call", "beside", "µs", "ratio"),
            (
                [result.name.removeprefix("objects: "), result.peer, *result.cells(["cost"])[:-1]]
                for result in objects
            ),
        ),
        calls=_calls(calls),
        shortfalls="\n".join(_shortfalls([*ordered, *objects]))
        or "pabal is ahead in every comparison.",
        runs=len(results[0].runs[PABAL]),
        conditions=conditions,
    )
    path.write_text(_wrapped(text), encoding="utf-8")
