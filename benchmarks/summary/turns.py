"""Warms up the two sides of a row, and measures them by turns."""

import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any, cast

from benchmarks.options import Options
from benchmarks.report import number
from benchmarks.servers import compiler_seconds, cpu_seconds

PABAL = "pabal"
WARM_SHARE = 0.05  # A JVM is warm when its compiler takes less of its processor time.


@dataclass
class Run:
    """The figures of one run of one side."""

    rate: float = 0.0  # Per second of the clock; 0 if the row does not compare rates.
    cost: float = 0.0  # Processor seconds per GB, or per million records.
    cpu_seconds: float = 0.0
    compiler_seconds: float = 0.0  # A part of `cpu_seconds`.
    # Milliseconds from send to receipt; 0 if the row does not compare latency.
    p50: float = 0.0
    p99: float = 0.0
    p999: float = 0.0
    milliseconds: float = 0.0  # Of something that is timed as a whole.
    megabytes: float = 0.0  # Of memory.
    details: dict[str, float] = field(default_factory=dict)  # Further figures, for the log only.
    # What else the pages compare with, by name: a figure of this run or 0, and the control's.
    controls: dict[str, tuple[float, float]] = field(default_factory=dict)


Sides = Mapping[str, Callable[[], Run]]  # By name: `PABAL`, and those to compare it with.


class Stage(ExitStack):
    """The servers and topics that consecutive rows share. They end with the stage."""

    def __init__(self, options: Options) -> None:
        super().__init__()
        self.options = options
        self.row = ExitStack()  # For what must end with the current row.
        self._made: dict[object, object] = {}

    def shared[T](self, make: Callable[..., T], *arguments: Any) -> T:
        """Returns ``make(stage, *arguments)``, which is called only the first time."""
        if (make, arguments) not in self._made:
            self._made[make, arguments] = make(self, *arguments)
        return cast(T, self._made[make, arguments])

    def close(self) -> None:
        """Ends the servers. The next row starts new ones."""
        self._made.clear()
        super().close()


@contextmanager
def charged(*pids: int) -> Iterator[Run]:
    """Gives a run, and sets its processor times to those of these processes during the block."""
    run = Run()
    cpu, compiler = sum(map(cpu_seconds, pids)), sum(map(compiler_seconds, pids))
    yield run
    run.cpu_seconds = sum(map(cpu_seconds, pids)) - cpu
    run.compiler_seconds = max(0, sum(map(compiler_seconds, pids)) - compiler)


def compiler_share(runs: Sequence[Run]) -> float:
    """The share of the processor time that went into compiling."""
    compiling = sum(run.compiler_seconds for run in runs)
    return compiling and compiling / sum(run.cpu_seconds for run in runs)


def compare(sides: Sides, count: int, deadline: float) -> dict[str, list[Run]]:
    """Returns ``count`` runs of each side. Runs with the same index were made one after the other.

    Each side has one run that does not count. A JVM has more of them until it is warm, and if it
    compiles again later, further pairs replace the first ones. These extra runs are made only
    while the row can still end by the deadline, a value of `time.monotonic`.
    """
    durations: dict[str, float] = {}

    def measure(name: str, purpose: str) -> Run:
        began = time.monotonic()
        run = sides[name]()
        durations[name] = time.monotonic() - began
        figures = {"rate": run.rate, "cost": run.cost, "p99": run.p99, "ms": run.milliseconds}
        figures |= run.details | {label: other for label, (_, other) in run.controls.items()}
        shown = "".join(f"{label} {number(value)}, " for label, value in figures.items() if value)
        print(
            f"  {purpose}, {name}: {durations[name]:.0f} s, {shown}"
            f"compiler {compiler_share([run]):.0%}",
            file=sys.stderr,
        )
        return run

    def has_time(pairs: int, seconds: float = 0) -> bool:
        return time.monotonic() + seconds + pairs * sum(durations.values()) < deadline

    for name in sides:
        pairs = 1  # The first run of a JVM is too slow to predict the length of later ones.
        while compiler_share([measure(name, "warm-up")]) >= WARM_SHARE:
            if not has_time(pairs, durations[name]):
                break
            pairs = count

    runs: dict[str, list[Run]] = {name: [] for name in sides}
    order = list(sides)
    while True:
        for name in order:
            runs[name] = [*runs[name], measure(name, "run")][-count:]
        order.reverse()
        is_warm = all(compiler_share(each) < WARM_SHARE for each in runs.values())
        if len(runs[PABAL]) == count and (is_warm or not has_time(1)):
            return runs
