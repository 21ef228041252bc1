"""Checks the arguments of `advise`, reads the data, and tries each key."""

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from io import IOBase
from numbers import Real
from typing import Any

from pabal._base.arguments import items, whole
from pabal._base.display import progress_line
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.serializing.serializers import Format, Serializer
from pabal._partitioning.count_tables import COUNT_NAMES, table_of
from pabal._partitioning.count_tables import counts_of as counts_of_table
from pabal._partitioning.counted_keys import counts_in
from pabal._partitioning.dataset import Dataset, dataset_of, decoded, is_text
from pabal._partitioning.key_counts import Tally, sends_of_counts
from pabal._partitioning.key_sources import Weight, is_one, listed_weights, tally_of
from pabal._partitioning.row_counts import numbers_of
from pabal._partitioning.topic_sample import sample_of
from pabal._rows.arrow_types import pa
from pabal.cluster._topic import Topic, scan_of
from pabal.explore._advising.choice import Candidate
from pabal.explore._advising.forecast import forecast_of
from pabal.explore._advising.hashing import Writer
from pabal.explore._advising.key_columns import columns_of, plausible, spelling_notes
from pabal.explore._advising.model import APART, SECOND, Goal, Keyed, Model, np
from pabal.explore._advising.results import Columns, HotKey, key_name, wait_text
from pabal.tables._writing.writing import is_frame

# Numbers with many divisors, so that groups of several sizes can share them evenly.
_COUNTS = (1, 2, 3, 4, 6, 8, 10, 12, 16, 20, 24, 30, 36, 48, 60, 72, 96, 120, 180, 240)
_LARGE_COUNTS = (360, 480, 720, 960)  # Tried if the traffic needs a quarter of max(_COUNTS).
_PER_MEMBER = (1, 2, 3, 4, 6, 8, 12, 16)  # Tried if the number of consumers is given.
_MOST_PARTITIONS = 100_000
_FEWEST_RECORDS = 100
_FEWEST_PERIODS = 5
_SHORTEST_DAY = 23 * 3600 * SECOND
_QUEUED_RECORDS = 50  # The default wait allows for so many, or chance would decide the answer.
_ONLY_KEYS = "The data has only keys, so the size of a record is that of its key."
_TOPIC_OPTIONS = (
    "since",
    "until",
    "unwrap",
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
    keyless: Candidate | None  # For comparison, while the user has not said what stays in order.

    @property
    def obstacle(self) -> str:
        """Why there is no recommendation; empty if there is one."""
        best = self.candidates[0]
        is_limited = best.ceiling > best.counts[-1] and not self.model.goal.members
        needs_more = is_limited and not best.pick.is_enough
        if self.doubt or not needs_more or self.hot_key or not best.is_attainable:
            return self.doubt
        most = counted(best.counts[-1], "partition", commas=True)
        return f"no key meets the goal with up to {most}; pass larger numbers as partitions="

    @property
    def doubt(self) -> str:
        """Why the data cannot support a recommendation; empty if it can."""
        best, model = self.candidates[0], self.model
        if len(model.times) < _FEWEST_RECORDS:
            return (
                f"with {counted(len(model.times), 'record')}, chance decides; bring at least "
                f"{_FEWEST_RECORDS}"
            )
        if best.keyed.breaks_order:
            return f"the partitioner {self.writer.name} scatters records that must stay in order"
        if self.weakness_of_times:
            return self.weakness_of_times
        if (live := self.writer.data.live) and live.misplacement and best.pick.key == live.key:
            return (
                f"{live.misplacement}; see explore.examine(topic). The table shows what would "
                f"happen if all producers hashed like {self.writer.partitioner}"
            )
        return ""

    @property
    def weakness_of_times(self) -> str:
        """Why the times do not tell the load; empty if they do."""
        model = self.model
        way = "name exact times as time= (a column, or [date, time]), or pass rate= per second"
        if self.writer.arrivals.rate:
            return ""
        if not model.span:
            return f"the data does not tell how fast records arrive; {way}"
        if model.step >= _SHORTEST_DAY and model.step > model.goal.max_wait:
            return f"dates do not tell how a day's records are spread; {way}"
        if model.has_periods(_FEWEST_PERIODS):
            return ""
        return (
            f"records arrive for less than {_FEWEST_PERIODS} times the max_wait of "
            f"{wait_text(model.goal.max_wait / SECOND)}; bring more rows, or shorten "
            f"max_wait. If the data was loaded in bulk, {way}"
        )

    @cached_property
    def hot_key(self) -> HotKey | None:
        """The hottest key of the best candidate if it is hot, and the effect of splitting it."""
        best = self.candidates[0]
        if self.writer.function or not len(own := best.hot_records()):
            return None
        keyed, share = best.keyed, self.model.share_of(own)
        key = self.writer.key_at(keyed.columns, own[0])
        # Parts of a quarter of a partition's load can meet in one partition without harm.
        queues = self.model.goal.members or best.pick.partitions
        filled = min(share * max(queues, self.model.consumers), _COUNTS[-1])
        parts = 1 << int(4 * filled).bit_length()
        keys = pa.array([b"%s#%d" % (key or b"", part) for part in range(parts)], pa.large_binary())
        hashes = keyed.hashes.copy()
        hashes[own] = self.writer.hashes(keys)[np.arange(len(own)) % parts]
        split = replace(keyed, hashes=hashes, scattered=np.setdiff1d(keyed.scattered, own, True))
        wait = self.model.unshared().only(own).run(keyed.hashes[own], APART).grown_wait / SECOND
        return HotKey(key, share, wait, parts, replace(best, keyed=split).pick)

    def chosen(self, key: object, partitions: int | None) -> tuple[Candidate, int]:
        """Return any key and number, by default the best key and the number that suits the key."""
        found = self.candidates[0]
        if key is not None:
            columns = columns_of(key, self.writer.data, "a key")
            known = {one.keyed.columns: one for one in self.candidates}
            found = known.get(columns) or Candidate(
                found.forecast, self.writer.keyed(self.model, columns, self.order), found.counts
            )
        return found, found.pick.partitions if partitions is None else _count(partitions)

    def with_work(self, work: Duration) -> Inquiry:
        """Return the same keys, in the same order, for consumers of another speed."""
        model = replace(self.model, goal=self.model.goal._replace(work=_time(work, "work")))
        if model.goal == self.model.goal:
            return self
        forecast = forecast_of(self.writer, model)
        candidates = [replace(one, forecast=forecast) for one in self.candidates]
        return replace(self, model=model, candidates=candidates, keyless=None)


def inquire(writer: Writer, goal: Goal, keys: Any, order: object, counts: list[int]) -> Inquiry:
    """Try the keys with these numbers of partitions, or with the usual ones."""
    data, live = writer.data, writer.data.live
    weights = None if data.weights is None else _relative(writer.arrivals.ordered(data.weights))
    model = Model(writer.arrivals.times, writer.arrivals.ordered(data.sizes()), goal, None, weights)
    ordered = None if order is None else columns_of(order, data, "the order")
    present = (live.key,) if live else None
    if keys is None:
        tried, notes = plausible(data, writer.arrivals.columns)
    else:
        named = [keys] if isinstance(keys, str) else items(keys, "keys")
        tried, notes = [columns_of(key, data, "a key") for key in named], []
    if not (listed := list(dict.fromkeys(filter(None, [present, ordered, *tried])))):
        raise ValueError(" ".join(["there is no key to try: name columns as keys=.", *notes]))
    forecast = forecast_of(writer, model)
    is_large = model.span and 4 * forecast.future.consumers > _COUNTS[-1]
    named_counts = counts
    if goal.members and not counts:
        most = max(_LARGE_COUNTS[-1], goal.members)
        counts = [goal.members * each for each in _PER_MEMBER if goal.members * each <= most]
    counts = counts or [*_COUNTS, *(_LARGE_COUNTS if is_large else ())]
    counts = sorted({*counts, live.partitions}) if live else counts
    if writer.function:
        counts = sorted({*writer.possible_counts(listed, counts), *named_counts})
    is_open, ranks, keyless = keys is None and order is None, {}, None
    with progress_line() as show:
        for done, columns in enumerate(listed):
            show(done / len(listed), f"trying {key_name(columns)}")
            keyed = writer.keyed(model, columns, ordered)
            fewest = live.partitions if live and columns == present else 1
            candidate = Candidate(forecast, keyed, counts, fewest)
            stays = columns == present and (is_open or candidate.pick.is_enough)
            is_unasked = keys is None and columns != ordered
            may_be_measured = is_unasked and not is_text(decoded(data.sampled(columns[0])).type)
            wishes = keyed.breaks_order, not stays, is_unasked
            ranks[candidate] = wishes, candidate.flaws, may_be_measured, candidate.cost
    if is_open and not writer.function:
        hashes = np.random.RandomState(0).randint(2**32, size=len(model.times), dtype=np.uint32)
        keyless = Candidate(forecast, Keyed((), hashes, np.arange(0), repeats=False), counts)
    ranked = sorted(ranks, key=ranks.__getitem__)
    return Inquiry(writer, model, ordered, ranked, notes + spelling_notes(data, listed), keyless)


def _relative(weights: Any) -> Any:
    if not weights.any():
        raise ValueError("all weights are 0 or missing: name another column as weight=")
    return weights / weights.mean()


def data_of(
    given: object,
    options: Any,
    keys: object,
    order: object,
    weight: Weight,
    key_serializer: Serializer | Format | None,
    topic: str,
) -> tuple[Dataset, bool]:
    """Return the rows, and whether they have only the bytes of keys, as the column ``key``."""
    if isinstance(given, Iterator) and not isinstance(given, IOBase) and not is_frame(given):
        given = list(given)
    named = list(dict.fromkeys(_names_in([keys, order])))
    if isinstance(given, Topic):
        for name in options.keys() - set(_TOPIC_OPTIONS):
            raise TypeError(
                f"advise() has no argument {name!r}; a topic takes {', '.join(_TOPIC_OPTIONS)}"
            )
        data = sample_of(scan_of(given, options), given.partitions)
    elif counts_in(given) is not None or _has_only_keys(given):
        found = tally_of(given, None, weight, key_serializer, topic, options=options)
        return _of_keys(found), True
    else:
        data = dataset_of(given, options, named)
        if weight is None and (counted := _of_counts(data, named)):
            columns = counted.frame.column_names
            if not named and isinstance(given, str | os.PathLike):  # A key keeps its spelling.
                counted = _of_counts(dataset_of(given, options, columns), columns) or counted
            return counted, False
    if not len(data):
        raise ValueError(" ".join(["the data has no rows to advise on.", *data.notes]))
    if isinstance(weight, str):
        data.weights = numbers_of(data, weight, "weight")
    elif weight is not None and not is_one(weight):
        data.weights = np.array(listed_weights(weight, len(data), is_topic=bool(data.live)), float)
    return data, False


def _of_counts(data: Dataset, named: list[str]) -> Dataset | None:
    """Returns a row for each record, or for each of a sample, if the table is one of counts."""
    if not (table := table_of(data.frame)):
        return None
    # Here the columns are candidates, so several of them are never one key unless they are named.
    key = named or [name for name in table.names if name not in COUNT_NAMES][:1]
    if not (counts := counts_of_table(table, key)):
        return None
    if not (rows := sends_of_counts(counts.records).rows):
        raise ValueError("the data has no keys to advise on")
    return Dataset(
        data.take(np.array(rows), counts.key), [_ONLY_KEYS], data.unusable, key=counts.key
    )


def _has_only_keys(given: Any) -> bool:
    if isinstance(given, list | tuple | range):
        return bool(given) and all(isinstance(one, str | bytes | Real | None) for one in given)
    is_column = hasattr(given, "dtype") or isinstance(given, pa.Array | pa.ChunkedArray)
    return is_column and not getattr(getattr(given, "dtype", None), "names", None)


def _of_keys(found: Tally) -> Dataset:
    """Returns a row for each record, or for each of a sample if the counts are very large."""
    if not found.keys:
        raise ValueError("the data has no keys to advise on")
    keys = pa.array(list(map(key_bytes, found.serialized)), pa.large_binary())
    sends = found.sends()
    weights = np.array(sends.measures["weight"], float) if found.unit else None
    return Dataset(pa.table({"key": keys.take(sends.rows)}), [_ONLY_KEYS], weights=weights)


def _names_in(keys: object) -> list[str]:
    if isinstance(keys, list | tuple):
        return [name for key in keys for name in _names_in(key)]
    return [keys] if isinstance(keys, str) else []


def goal_of(work: Duration, max_wait: Duration | None, growth: float, new_keys: bool) -> Goal:
    """Return the goal for these arguments."""
    each = _time(work, "work")
    goal = Goal(each, max(SECOND, _QUEUED_RECORDS * each), bounded(growth, "growth"))
    if growth < 1:
        raise ValueError(f"growth is a factor of 1 or more, not {growth}: 1.5 adds 50%")
    if new_keys:
        if growth % 1 or growth > _MOST_PARTITIONS:
            raise ValueError(f"with new_keys, growth is a whole number to 100,000, not {growth}")
        goal = goal._replace(growth=1, key_growth=int(growth))
    if max_wait is not None:
        goal = goal._replace(max_wait=_time(max_wait, "max_wait"))
    if goal.max_wait < goal.grown_work:
        raise ValueError(
            "max_wait includes a record's own work, so it must be at least work times growth, "
            f"which is {wait_text(goal.grown_work / SECOND)}"
        )
    return goal


def counts_of(partitions: int | Iterable[int] | None) -> list[int]:
    """Return the numbers of partitions that the user wants tried, in order."""
    if partitions is None:
        return []
    given = partitions if isinstance(partitions, Iterable) else [partitions]
    if not (counts := sorted(set(map(_count, given)))):
        raise ValueError("partitions is empty: pass numbers such as [6, 12, 24]")
    return counts


def bounded(number: object, name: str, least: float = 1e-6, most: float = 10**8) -> float:
    """Return a number that the model can compute with."""
    if not isinstance(number, Real) or isinstance(number, bool):
        raise TypeError(f"{name} must be a number, not {number!r}")
    if not least <= float(number) <= most:
        raise ValueError(f"{name} must be between {least:g} and {most:,}, not {number}")
    return float(number)


def _time(duration: Duration, name: str) -> int:
    return round(bounded(seconds(duration, name), f"{name}, in seconds,") * SECOND)


def _count(partitions: object) -> int:
    return whole(partitions, "partitions", 1, _MOST_PARTITIONS)
