"""Checks the arguments of `advise`, reads the data, and tries each key."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from numbers import Real
from typing import Any

from pabal._base.arguments import items, whole
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal.cluster.topic import Topic, scan_of
from pabal.display import progress_line
from pabal.explore.advising.choice import Candidate, candidate_of, ranked, split, split_parts
from pabal.explore.advising.dataset import Dataset, dataset_of
from pabal.explore.advising.hashing import Writer
from pabal.explore.advising.key_columns import (
    LIKE_AN_ID,
    Tried,
    columns_of,
    plausible,
    spelling_notes,
)
from pabal.explore.advising.model import SECOND, Goal, Keyed, Model
from pabal.explore.advising.results import Columns, HotKey, key_name, wait_text
from pabal.explore.advising.topic_sample import sample_of
from pabal.rows.arrow_types import pa

# Numbers with many divisors, so that groups of several sizes can share them evenly.
_COUNTS = (1, 2, 3, 4, 6, 8, 10, 12, 16, 20, 24, 30, 36, 48, 60, 72, 96, 120, 180, 240)
_MOST_PARTITIONS = 100_000
_FEWEST_RECORDS = 100
_FEWEST_PERIODS = 5
_SHORTEST_DAY = 23 * 3600 * SECOND
_QUEUED_RECORDS = 50  # The default wait allows for so many, or chance would decide the answer.
_TOPIC_OPTIONS = (
    "since",
    "until",
    "registry",
    "value_deserializer",
    "on_error",
    "isolation_level",
    "timeout",
)


@dataclass(frozen=True)
class Inquiry:
    """All that is known about the data. The best candidate is first."""

    writer: Writer
    model: Model
    order: Columns | None
    candidates: list[Candidate]
    notes: list[str]

    @property
    def obstacle(self) -> str:
        """Why the data supports no recommendation; empty if it does."""
        best, model = self.candidates[0], self.model
        if len(model.times) < _FEWEST_RECORDS:
            return (
                f"with {counted(len(model.times), 'record')}, chance decides; bring at least "
                f"{_FEWEST_RECORDS}"
            )
        if best.keyed.breaks_order:
            return (
                f"the partitioner {self.writer.partitioner} scatters records that must stay in "
                "order"
            )
        if weakness := self._weakness_of_times():
            return weakness
        if (live := self.writer.data.live) and live.misplacement and best.pick.key == live.key:
            return (
                f"{live.misplacement}; see explore.examine(topic). The table shows what would "
                f"happen if all producers hashed like {self.writer.partitioner}"
            )
        if not best.pick.is_enough and not best.heat:
            most = counted(best.options[-1].partitions, "partition", commas=True)
            way = (
                "pass larger numbers as partitions="
                if best.limit is best.options[-1]
                else "try other keys"
            )
            if self.writer.arrivals.column is None:
                way += ", or shuffle the rows if they are sorted by a key"
            return f"no key meets the goal with up to {most}; {way}"
        return ""

    def _weakness_of_times(self) -> str:
        model = self.model
        way = "name a column of exact times as time=, or pass rate= in records per second"
        if not model.span:
            return f"the data does not tell how fast records arrive; {way}"
        if model.step >= _SHORTEST_DAY and model.step > model.goal.max_wait:
            return f"dates do not tell how a day's records are spread; {way}"
        if model.has_periods(_FEWEST_PERIODS):
            return ""
        other_way = (
            f". If the data was loaded in bulk, {way}" if self.writer.arrivals.column else ""
        )
        return (
            f"records arrive for less than {_FEWEST_PERIODS} times the max_wait of "
            f"{wait_text(model.goal.max_wait / SECOND)}; bring more rows, or shorten "
            f"max_wait{other_way}"
        )

    @cached_property
    def hot_key(self) -> HotKey | None:
        """The key that limits the best candidate, and the effect of splitting it."""
        best = self.candidates[0]
        if (heat := best.heat) is None:
            return None
        key = self.writer.key_at(best.keyed.columns, heat.record)
        parts = split_parts(self.model, best, heat)
        keys = pa.array([b"%s#%d" % (key or b"", part) for part in range(parts)], pa.large_binary())
        return HotKey(
            key,
            heat.share,
            heat.wait,
            parts,
            split(self.model, best, heat, self.writer.hashes(keys)),
        )

    def chosen(self, key: object, partitions: int | None) -> tuple[Keyed, int]:
        """Return any key and number, by default the best key and the number that suits the key."""
        found = best = self.candidates[0]
        if key is not None:
            columns = columns_of(key, self.writer.data, "a key")
            found = next(
                (one for one in self.candidates if one.keyed.columns == columns), None
            ) or candidate_of(
                self.model,
                self.writer.keyed(self.model, columns, self.order),
                [option.partitions for option in best.options],
            )
        return found.keyed, found.pick.partitions if partitions is None else _count(partitions)


def inquire(writer: Writer, goal: Goal, keys: Any, order: object, counts: list[int]) -> Inquiry:
    """Try the keys, with each number of partitions."""
    data, live = writer.data, writer.data.live
    model = Model(writer.arrivals.times, writer.arrivals.ordered(data.sizes()), goal)
    ordered = None if order is None else columns_of(order, data, "the order")
    present = (live.key,) if live else None
    if keys is None:
        tried = plausible(data, writer.arrivals.column)
    else:
        named = [keys] if isinstance(keys, str) else items(keys, "keys")
        tried = Tried([columns_of(key, data, "a key") for key in named], [], [])
    listed = list(dict.fromkeys(filter(None, [present, ordered, *tried.keys])))
    if not listed:
        raise ValueError(" ".join(["there is no key to try: name columns as keys=.", *tried.notes]))
    counts = sorted({*counts, live.partitions}) if live else counts
    candidates = []
    with progress_line() as show:
        for done, columns in enumerate(listed):
            show(done / len(listed), f"trying {key_name(columns)}")
            fewest = live.partitions if live and columns == present else 1  # None can be removed.
            candidates.append(
                candidate_of(model, writer.keyed(model, columns, ordered), counts, fewest)
            )
    ids = [columns for columns in listed if keys is None and LIKE_AN_ID.search(columns[0])]
    doubtful = [columns for columns in tried.doubtful if columns != ordered]
    return Inquiry(
        writer,
        model,
        ordered,
        ranked(candidates, ids, doubtful, present),
        tried.notes + spelling_notes(data, listed),
    )


def data_of(given: object, options: Any) -> Dataset:
    """Return the rows of a topic, a frame or a file."""
    if isinstance(given, Topic):
        for name in options.keys() - set(_TOPIC_OPTIONS):
            raise TypeError(
                f"advise() has no argument {name!r}; a topic takes {', '.join(_TOPIC_OPTIONS)}"
            )
        data = sample_of(scan_of(given, options), given.partitions)
    else:
        data = dataset_of(given, options)
    if not len(data):
        raise ValueError(" ".join(["the data has no rows to advise on.", *data.notes]))
    return data


def goal_of(work: Duration, max_wait: Duration | None, growth: float) -> Goal:
    """Return the goal for these arguments."""
    each = round(positive(seconds(work, "work"), "work, in seconds,") * SECOND)
    goal = Goal(each, max(SECOND, _QUEUED_RECORDS * each), positive(growth, "growth"))
    if growth < 1:
        raise ValueError(f"growth is a factor of 1 or more, not {growth}: 1.5 adds 50%")
    if max_wait is not None:
        longest = positive(seconds(max_wait, "max_wait"), "max_wait, in seconds,")
        goal = goal._replace(max_wait=round(longest * SECOND))
    if goal.max_wait < goal.grown_work:
        raise ValueError(
            "max_wait includes a record's own work, so it must be at least work times growth, "
            f"which is {wait_text(goal.grown_work / SECOND)}"
        )
    return goal


def counts_of(partitions: int | Iterable[int] | None) -> list[int]:
    """Return the numbers of partitions to try, in order."""
    if partitions is None:
        return list(_COUNTS)
    if not (
        counts := sorted(
            set(map(_count, partitions if isinstance(partitions, Iterable) else [partitions]))
        )
    ):
        raise ValueError("partitions is empty: pass numbers such as [6, 12, 24]")
    return counts


def positive(number: object, name: str) -> float:
    """Return a number that the model can compute with."""
    if not isinstance(number, Real) or isinstance(number, bool):
        raise TypeError(f"{name} must be a number, not {number!r}")
    if not 1e-6 <= float(number) <= 1e8:
        raise ValueError(f"{name} must be between 0.000001 and 100,000,000, not {number}")
    return float(number)


def _count(partitions: object) -> int:
    return whole(partitions, "partitions", 1, _MOST_PARTITIONS)
