"""Runs the selected rows, and prints their table."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial

from benchmarks.options import Options
from benchmarks.report import progress, table
from benchmarks.streams import delays, edits, keys, state, throughput
from benchmarks.streams.bench import Bench
from benchmarks.streams.figures import HEADER, Figure

# The function of each row, and its number of records unless --records is given.
ROWS: dict[str, tuple[Callable[[Bench, int], Iterator[Figure]], int]] = {
    "map": (partial(throughput.expressions, "map"), 1_000_000),
    "window": (partial(throughput.expressions, "window"), 1_000_000),
    "join": (partial(throughput.expressions, "join"), 1_000_000),
    "decimals": (throughput.decimals, 1_000_000),
    "exact": (throughput.exact, 1_000_000),
    "function": (throughput.function, 200_000),
    "guarantees": (throughput.guarantees, 2_000_000),
    "threads": (throughput.threads, 2_000_000),
    "latency": (delays.latency, 2_000_000),
    "start": (delays.start, 1000),
    "state": (state.state, 10_000_000),
    "keys": (keys.keys, 1_000_000),
    "edits": (edits.edits, 1_000_000),
}


def run(options: Options) -> None:
    """Prints each line as soon as it is measured."""
    names, loads = options.select(ROWS), [os.getloadavg()[0]]
    print(f"\n## Stream processing\n\n{table(HEADER, [])}", flush=True)
    with ExitStack() as stack:
        bench = Bench(stack, options)
        for name in progress("streams", names):
            measure, count = ROWS[name]
            for figure in measure(bench, options.records or count):
                print(f"| {' | '.join(figure.cells())} |", flush=True)
            loads.append(os.getloadavg()[0])
    print(f"\nLoad average: {loads[0]:.1f} before, at most {max(loads[1:]):.1f} after a row.")
