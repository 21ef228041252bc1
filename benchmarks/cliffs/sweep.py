"""Measures each row once on each side, repeats the worst ones, and prints the table."""

import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from statistics import median

import pabal
from benchmarks.cliffs.loads import CONFLUENT, CONSUMERS, OWN, PRODUCERS, Load
from benchmarks.cliffs.settings import CHANGES, KIB, Change, as_text
from benchmarks.options import Options
from benchmarks.report import number, progress, table
from benchmarks.servers import makers
from benchmarks.summary.brokers import KAFKA, Side, start_broker, start_three
from benchmarks.summary.turns import PABAL, WARM_SHARE, Run, charged, compiler_share
from support.propagation import await_applied_at

RECORDS = 40_000  # Of each producer; twice as many when a row is repeated.
SECONDS = 1800  # For the whole sweep. No row begins after that.
START_ROWS = 10  # Starting and warming up brokers takes about as long as so many rows.
WARM_UP_SHARE = 1 / 6  # Of the time for a set of brokers.
AIM = 0.9  # Rows with a lower ratio are repeated.
# Java compiles code by the number of its calls, so small requests warm Kafka up much sooner.
WARM_UP = Change(
    producer={"batch.size": 4 * KIB}, consumer={"max.partition.fetch.bytes": 4 * KIB}, scale=0.1
)
ROLES = {"produce": PRODUCERS, "consume": CONSUMERS}
CELLS = [(role, client) for role, clients in ROLES.items() for client in clients]

Cell = tuple[str, str]  # A role and a client.
Turn = dict[Cell, Run]  # Rates are in MB/s.


def take_turn(side: Side, change: Change, records: int) -> Turn:
    """Both producers fill a new topic. Then both consumers read it."""
    turn = {}
    with side.topic(change.partition_count) as topic:
        if change.topic:
            with pabal.Admin(side.address) as admin:
                admin.alter_configs("topic", topic, change.topic)
            await_applied_at(*side.brokers.ports.values())
        load = Load(side, topic, change, max(2, round(records * change.scale)))
        for role, client in CELLS:
            with charged(*side.brokers.pids) as run:
                run.rate = ROLES[role][client](load) * change.record_bytes / 1e6
            turn[role, client] = run
    return turn


@dataclass
class Row:
    """A change with a number of replicas, and its measurements."""

    change: Change
    replica_count: int
    pairs: list[dict[str, Turn]] = field(default_factory=list)  # Each by side.

    @property
    def name(self) -> str:
        """What ``--cell`` matches."""
        return f"{self.change.name}, {'3 replicas' if self.replica_count == 3 else '1 replica'}"

    def measure(self, sides: dict[str, Side], count: int, records: int) -> None:
        """Replaces the measurements. The sides take turns, in alternating order."""
        order = list(sides)
        self.pairs = []
        for _ in range(count):
            self.pairs.append(
                {name: take_turn(sides[name], self.change, records) for name in order}
            )
            order.reverse()
        print(f"  {' | '.join(self.columns())}", file=sys.stderr)

    def to_kafka(self) -> dict[Cell, float]:
        """Returns each client's rate with pabal's brokers, divided by its rate with Kafka's."""
        return {
            cell: median(pair[PABAL][cell].rate / pair[KAFKA][cell].rate for pair in self.pairs)
            for cell in CELLS
            if KAFKA in self.pairs[0]
        }

    def to_confluent(self) -> dict[Cell, float]:
        """Returns the rates of pabal's clients divided by confluent-kafka's, on pabal's brokers."""
        turns = [pair[PABAL] for pair in self.pairs]
        return {
            (role, OWN): median(turn[role, OWN].rate / turn[role, CONFLUENT].rate for turn in turns)
            for role in ROLES
        }

    def columns(self) -> list[str]:
        """Returns the row's part of the table, without its name."""
        to_kafka = self.to_kafka()
        rates = [
            number(median(pair[PABAL][cell].rate for pair in self.pairs))
            + (f" ({to_kafka[cell]:.2f})" if to_kafka else "")
            for cell in CELLS
        ]
        runs = [run for pair in self.pairs for run in pair.get(KAFKA, {}).values()]
        return [*rates, str(len(self.pairs)), f"{compiler_share(runs):.0%}" if runs else "-"]


COMPARISONS = {"Kafka's brokers": Row.to_kafka, "confluent-kafka": Row.to_confluent}


def worst(rows: Sequence[Row], peer: str) -> tuple[float, Row, Cell] | None:
    """Returns the lowest ratio to a peer, and where it is."""
    ratios = [(ratio, row, cell) for row in rows for cell, ratio in COMPARISONS[peer](row).items()]
    return min(ratios, key=lambda found: found[0], default=None)


def warm_up(side: Side, seconds: float, records: int) -> None:
    """Runs the load until a JVM's compiler has little left to do, or the time is over."""
    deadline = time.monotonic() + seconds
    while compiler_share([*take_turn(side, WARM_UP, records).values()]) >= WARM_SHARE:
        if time.monotonic() > deadline:
            break


def measure_together(rows: Sequence[Row], options: Options, share: float, end: float) -> None:
    """Measures rows that need the same brokers. Repeats end within a share of the time left."""
    seconds = share * (end - time.monotonic())
    deadline = time.monotonic() + seconds
    records, settings = options.records or RECORDS, rows[0].change.broker
    config = {name: as_text(value) for name, value in settings.items()}
    start = start_three if rows[0].replica_count == 3 else start_broker
    # Groups and transactions need their internal topics, which Kafka would give 50 partitions each.
    config |= {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}
    with ExitStack() as stack:
        sides = {name: start(stack, name, config) for name in options.brokers}
        for side in sides.values():
            warm_up(side, seconds * WARM_UP_SHARE, records)
        named = {row.name: row for row in rows}
        for name in progress("cliffs", named):
            if time.monotonic() > end:
                return
            named[name].measure(sides, 1, records)
        # The worst of many short runs is partly bad luck, so that run does not count in the median.
        for peer in COMPARISONS if options.runs > 1 else ():
            while (found := worst(rows, peer)) and time.monotonic() < deadline:
                ratio, row, _ = found
                if ratio >= AIM or len(row.pairs) > 1:
                    break
                print(f"Repeating {row.name}", file=sys.stderr)
                row.measure(sides, options.runs, 2 * records)


def run(options: Options) -> None:
    """Runs the selected rows."""
    options = replace(options, kafka=len(makers(kafka=options.kafka)) == 2)
    every = [Row(change, count) for change in CHANGES for count in change.replica_counts]
    selected = options.select([row.name for row in every])
    rows = [row for row in every if row.name in selected]
    groups: dict[object, list[Row]] = {}
    for row in rows:
        groups.setdefault((row.replica_count, *row.change.broker.items()), []).append(row)
    end = time.monotonic() + (options.seconds or SECONDS)
    # The large groups come last, and get the time that the others have left.
    waiting = sorted(groups.values(), key=lambda group: (len(group) == 1, group[0].replica_count))
    while waiting and time.monotonic() < end:
        weights = [START_ROWS + len(group) for group in waiting]
        measure_together(waiting.pop(), options, weights[-1] / sum(weights), end)
    missed = [row.name for row in rows if not row.pairs]
    rows = [row for row in rows if row.pairs]

    print("\n## Cliffs: MB/s with pabal's brokers (divided by those with Kafka's)\n")
    header = ["", *(f"{role}, {client}" for role, client in CELLS), "runs", "Kafka's compiler"]
    print(table(header, ([row.name, *row.columns()] for row in rows)), end="\n\n")
    for peer in COMPARISONS:
        if found := worst(rows, peer):
            ratio, row, (role, client) = found
            runs = f"median of {len(row.pairs)} runs" if len(row.pairs) > 1 else "one run only"
            print(f"Lowest ratio to {peer}: {ratio:.2f} ({runs}); {row.name}; {role}, {client}")
    if missed:
        raise SystemExit("\n  ".join(["--seconds ended before these rows were measured:", *missed]))
