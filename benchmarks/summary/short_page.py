"""The manual's page and the README's headline. Their figures and verdicts come from the results."""

from collections.abc import Iterator, Mapping

from benchmarks.report import number, table
from benchmarks.summary.brokers import KAFKA
from benchmarks.summary.pages import LEADING_ROW, Shown, duration, filled, wrapped
from benchmarks.summary.results import BEHIND, LABELS, Result

BOTH_SYNC, WARM, PERF_TEST = "Java producer, both sync", "warm Java producer", "Java producer"
START = "start of a broker"
UNLESS_ELSEWHERE = ", unless [the method](../../benchmarks/SUMMARY.md#method) says otherwise"
# The rows of each table, with their labels.
EQUAL = {
    LEADING_ROW: "three replicas",
    "3 replicas, 1,000 records/s": "three replicas, at 1,000 records a second",
    BOTH_SYNC: "a lone broker, both sync each record",
    "Java producer, neither syncs": "a lone broker, neither syncs",
}
DEFAULTS = {
    WARM: "one warm Java producer",
    "warm Java producer, keys": "one warm Java producer, with keys",
    "4 warm Java producers": "four warm Java producers",
    "4 warm Java producers, keys": "four warm Java producers, with keys",
    PERF_TEST: "`kafka-producer-perf-test`",
    "librdkafka producer": "librdkafka's producer",
    "1 replica, 1,000 records/s": "a Java producer at 1,000 records a second",
    "Java consumer": "`kafka-consumer-perf-test`",
    "librdkafka consumer": "librdkafka's consumer",
}
CLIENTS = {
    "Python producer": "producing in Python",
    "Python consumer": "consuming in Python",
    "frame of JSON": "a topic of JSON as a Polars frame",
    "Streams, filter and map": "a stream program that filters",
    "Streams, windowed sums": "a stream program with windows",
    "changes of PostgreSQL": "capturing PostgreSQL's changes",
}
STARTS = (
    (START, "milliseconds", "start, until the first acknowledgement"),
    (START, "megabytes", "memory of an idle broker"),
    ("failover of a leader", "milliseconds", "pause in acknowledgements after a leader is killed"),
    ("failover of the controller", "milliseconds", "the same, if it is also the active controller"),
)
OF_BROKERS, OF_CLIENTS = ("rate", "cost", "p99"), ("rate", "cost")
SMALL_CALLS = ", small"  # Ends the names of their rows.


def _compared(shown: Shown, labels: Mapping[str, str]) -> list[Result]:
    results = (shown.results.get(name) for name in labels)
    return [result for result in results if result and result.peer]


def _label(shown: Shown, result: Result, label: str) -> str:
    return label + shown.mark(result) + " (the JVM was not warm)" * result.is_cold


def _brokers(shown: Shown, labels: Mapping[str, str]) -> str:
    return table(
        ("load", "pabal's records a second", "throughput", "processor time", "p99 latency"),
        (
            [
                _label(shown, result, labels[result.name]),
                number(float(f"{result['rate'].own:.3g}")) if result["rate"].own else "",
                *(result[name].marked for name in OF_BROKERS),
            ]
            for result in _compared(shown, labels)
        ),
    )


def _clients(shown: Shown) -> str:
    return table(
        ("job", "beside", "throughput", "processor time"),
        (
            [
                _label(shown, result, CLIENTS[result.name]),
                result.peer,
                *(result[name].marked for name in OF_CLIENTS),
            ]
            for result in _compared(shown, CLIENTS)
        ),
    )


def _starts(shown: Shown) -> str:
    rows = []
    for name, figure, label in STARTS:
        if (result := shown.results.get(name)) and result.peer:
            text = duration if figure == "milliseconds" else lambda value: f"{number(value)} MB"
            values = result[figure].own, result[figure].other
            rows.append([label + shown.mark(result), *map(text, values)])
    return table(("", "pabal", "Kafka"), rows)


def _is_in_a_table(row: str, figure: str) -> bool:
    if row in CLIENTS:
        return figure in OF_CLIENTS
    if row in EQUAL or row in DEFAULTS:
        return figure in OF_BROKERS
    return any((row, figure) == start[:2] for start in STARTS)


def _losses(shown: Shown) -> Iterator[list[str]]:
    for result in sorted(shown.results.values(), key=lambda result: result.peer != KAFKA):
        figures = [
            f"{LABELS[name]} {figure.ratio}"
            for name, figure in result.figures.items()
            if figure.verdict == BEHIND and not _is_in_a_table(result.name, name)
        ]
        if figures and not result.name.endswith(SMALL_CALLS):
            name = result.name.removeprefix("objects: ").removeprefix("calls: ")
            name = name.removesuffix(", large").removesuffix(", Python")
            size = f" ({result.count:,})" if result.name.startswith("calls: ") else ""
            yield [name + size + shown.mark(result), result.peer, ", ".join(figures)]


def _small_calls(shown: Shown) -> str:
    calls = [one for one in shown.of_table("calls") if one.name.endswith(SMALL_CALLS) and one.peer]
    slower = [one["milliseconds"].own for one in calls if one["milliseconds"].verdict == BEHIND]
    if not slower:
        return ""
    return (
        f"With small inputs, {len(slower)} of {len(calls)} calls and commands are slower than "
        f"their peers; they take {duration(min(slower))} to {duration(max(slower))}."
    )


def headline(shown: Shown) -> str:
    """The main figures as one paragraph. Only warm JVMs count."""
    warm = {name: one for name, one in shown.results.items() if one.peer and not one.is_cold}
    sentences = []
    if one := warm.get(LEADING_ROW):
        sentences.append(
            f"With three replicas, pabal has **{one['rate'].ratio} times Kafka's throughput**"
            f"{shown.mark(one)}."
        )
    if one := warm.get(BOTH_SYNC):
        sentences.append(
            f"If both sync each record, a lone broker has **{one['rate'].ratio} times** "
            f"Kafka's{shown.mark(one)}."
        )
    if one := warm.get(WARM) or warm.get(PERF_TEST):
        sentences.append(
            f"With the defaults of both, only pabal syncs, and under {DEFAULTS[one.name]} "
            f"it has **{one['rate'].ratio} times** Kafka's throughput{shown.mark(one)}."
        )
    if one := warm.get(START):
        own, other = duration(one["milliseconds"].own), duration(one["milliseconds"].other)
        sentences.append(f"A broker starts in **{own}**{shown.mark(one)}, and Kafka's in {other}.")
    return wrapped(" ".join(sentences))


def text(shown: Shown) -> str:
    """Returns the page."""
    return filled(
        "short_page.txt",
        headline=headline(shown),
        version=shown.version,
        conditions=shown.leading.conditions + UNLESS_ELSEWHERE * bool(shown.elsewhere),
        equal=_brokers(shown, EQUAL),
        defaults=_brokers(shown, DEFAULTS),
        clients=_clients(shown),
        starts=_starts(shown),
        losses=table(("load", "beside", "ratio"), _losses(shown)),
        small_calls=_small_calls(shown),
    )
