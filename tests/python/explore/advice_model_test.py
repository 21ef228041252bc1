"""The figures of `advise` equal those of a plain queue, for seeded traffic."""

import random
from collections import Counter, deque
from datetime import timedelta
from typing import Any

import numpy as np
import polars as pl
import pytest

from pabal import _core, explore
from pabal.explore._advising.chart import timeline
from pabal.explore._advising.model import Goal, Model

SEEDS = [*range(12), *(pytest.param(n, marks=pytest.mark.exhaustive) for n in range(12, 100))]
COUNTS = [1, 2, 5, 12, 97]


def traffic(chance: random.Random) -> list[dict[str, Any]]:
    """Rows with bursts, ties, a hot key and rising ids. Times are milliseconds."""
    rows, now, heat = [], 0, chance.random() ** 2
    for number in range(chance.randint(150, 400)):
        now += chance.choice([0, 0, 1, 3] if number // 50 % 2 else [1, 5, 30])
        user = "hot" if chance.random() < heat else f"u{chance.randrange(40)}"
        rows.append({"ms": now, "user": user, "order": number // 7})
    return rows


def ticked(arrivals: list[tuple[int, Any]], work: int) -> tuple[list[int], list[int]]:
    """Run queues millisecond by millisecond. Return the waits, and each tick's lag."""
    coming, waits, lags = deque(arrivals), list[int](), list[int]()
    queues: dict[Any, deque[list[int]]] = {}
    while coming or queues:
        now = len(lags)
        while coming and coming[0][0] == now:
            queues.setdefault(coming.popleft()[1], deque()).append([now, work])
        lags.append(max(map(len, queues.values()), default=0))
        for partition, queue in list(queues.items()):
            queue[0][1] -= 1
            if not queue[0][1]:
                waits.append(now + 1 - queue.popleft()[0])
            if not queue:
                del queues[partition]
    return waits, lags


def windows(arrivals: list[tuple[int, Any]], length: int) -> list[Counter[int]]:
    found, end = list[Counter[int]](), -1
    for time, partition in arrivals:
        if time >= end:
            found.append(Counter())
            end = time + length
        found[-1][partition] += 1
    return found


@pytest.mark.parametrize("seed", SEEDS)
def test_options_equal_a_plain_queue(seed: int) -> None:
    chance = random.Random(seed)
    rows, work, growth = traffic(chance), chance.randint(1, 6), chance.randint(1, 3)
    goal, times = chance.randint(20, 150), [row["ms"] for row in rows]
    partitioner: Any = chance.choice(["java", "librdkafka", "fnv1a"])
    frame = pl.DataFrame(chance.sample(rows, len(rows)) if seed % 2 else rows)
    frame = frame.with_columns(pl.from_epoch("ms", "ms"))
    advice = explore.advise(
        [frame, frame.to_pandas(), frame.to_arrow()][seed % 3],
        ["user", "order", ["user", "order"]],
        work=timedelta(milliseconds=work),
        max_wait=goal / 1000,
        growth=growth,
        partitions=COUNTS,
        partitioner=partitioner,
    )
    window = max(goal, min(late - early for early, late in zip(times, times[50:], strict=False)))
    middle = times[len(times) // 100 : -(len(times) // 100)]
    duration = min(times[-1] - times[0], (middle[-1] - middle[0]) / 0.98)
    assert len(advice.options) == 3 * len(COUNTS)
    for option in advice.options:
        keys = pl.DataFrame(rows).select(option.key)
        chosen = explore.partitions_for(keys, option.partitions, partitioner=partitioner)
        arrivals = list(zip(times, chosen, strict=True))
        grown, _ = ticked(arrivals, work * growth)
        assert option.counts == tuple(map(chosen.count, range(option.partitions)))
        assert option.longest_wait == max(ticked(arrivals, work)[0]) / 1000
        assert option.grown_wait == max(ticked(sorted(arrivals * growth), work)[0]) / 1000
        loads = windows(arrivals, window)
        busiest = [max(load.values()) for load in loads]
        assert option.busy == len(rows) / sum(busiest)
        assert option.busy_at_peak == max(load.total() for load in loads) / max(busiest)
        assert option.busy_on_backlog == len(rows) / max(option.counts)
        assert option.load == pytest.approx(max(option.counts) * work * growth / duration)
        assert option.on_time == sum(wait <= goal for wait in grown) / len(rows)
        assert option.is_enough == (option.load <= 0.8 and option.on_time >= 0.99)
    if not advice.option().is_enough:
        assert advice.partitions is None or "MISSES" in advice.recommendation


@pytest.mark.parametrize("seed", SEEDS)
def test_the_peak_and_the_chart_equal_a_plain_queue(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pabal.explore._advising.model._SEARCHED_AT_ONCE", 7)
    chance = random.Random(seed)
    times = np.array([row["ms"] for row in traffic(chance)])
    hashes = np.array([chance.choice([2**32 - 1, chance.getrandbits(32)]) for _ in times], "uint32")
    work, count = chance.randint(2, 20), chance.choice(COUNTS)
    model = Model(times, hashes, Goal(work, 100, 1))
    arrivals = list(zip(times.tolist(), (hashes % count).tolist(), strict=True))
    waits, lags = ticked(arrivals, work)
    assert max(ticked(arrivals[model.peak(hashes, count, work)[0]], work)[0]) == max(waits)
    edges = np.arange(300, len(lags), 25)
    loads, drawn = timeline(model, hashes, count, model.waits(hashes, count, work), edges)
    assert drawn.tolist() == [max(lags[edge : edge + 25]) for edge in edges[:-1]]
    cells = Counter(((time - 300) // 25, at) for time, at in arrivals if 300 <= time < edges[-1])
    assert {tuple(cell): loads[tuple(cell)] for cell in np.argwhere(loads)} == cells


def test_the_core_checks_its_arrays() -> None:
    longs, words = np.arange(4), np.zeros(4, "uint32")
    with pytest.raises(ValueError, match="same length"):
        _core.run_queues(longs, words[:3], words, 1, 1, 1, 1, longs[:0])
    with pytest.raises(TypeError, match="contiguous"):
        _core.run_queues(longs[::-1], words, words, 1, 1, 1, 1, longs[:0])
    with pytest.raises(ValueError, match="years"):
        _core.run_queues(longs, words, words, 1, 2**62, 1, 1, longs[:0])
    with pytest.raises(ValueError, match="outside"):
        _core.key_hashes(longs, b"ab", _core.KeyPartitioner.murmur2)
