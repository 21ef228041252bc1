"""What a live topic shows about its keys: their partitioner, their order, and which would move."""

from __future__ import annotations

import html
import math
from collections import Counter, defaultdict
from contextlib import closing
from dataclasses import dataclass, field, replace
from itertools import islice

from pabal._base.arguments import whole
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._client.partitioners import MAX_COUNT, key_partitioner, partitions_for
from pabal._client.placement import Rule, explain
from pabal._requests import Client
from pabal.display import percent, text_table
from pabal.partitioning.backlogs import Backlog, backlogs_of, positions_of
from pabal.partitioning.drawn import Drawn, with_fillings
from pabal.partitioning.filling import Filling, filling_of
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.key_drawing import draw_keys, summary_of
from pabal.partitioning.sampling import newest_share, offset_count
from pabal.partitioning.skew import is_hot_key, skew_of
from pabal.partitioning.svg import in_page
from pabal.settings import PartitionerName
from pabal.tables.scan import Scan

__all__ = ["LIMIT", "Examination", "examination_of"]

LIMIT = 1_000_000
_MOST_HELD_BYTES = 96 << 20
_BYTES_PER_KEY = 400  # What Python needs beside the key's own bytes.
_KEYS_SHOWN = 5


@guiding()
@dataclass(frozen=True, repr=False)
class Examination(Drawn):
    """The result of `examine`, which prints as a report. A notebook draws its keys above that.

    Attributes
    ----------
    topic, partitions : str, int
        The topic's name, and its present number of partitions.
    records, keys : int
        The records that were examined, and their different keys.
    counts : tuple of int
        These records by partition.
    is_sampled : bool
        Whether the topic has further records.
    partitioners : tuple of (str, int)
        Each partitioner that explains where the keys lie, with the number of partitions that it
        saw. It is empty if none does, or if the fit may be chance.
    cause : str
        The same in words.
    split_keys : dict of bytes to dict
        The keys in several partitions, with their records in each; the most frequent first.
    after : (str, int) or None
        The partitioner and the new number of partitions for the next two attributes.
    moving_keys : int
        The keys that would get another partition than they get now.
    backlogs : tuple of Backlog
        For each group that reads the topic, the unread records that newer ones could overtake.
        Brokers leave out the groups that this user may not describe.
    hot_keys : dict of bytes to dict
        Like `split_keys`, the keys that alone have more than a partition's even share.
    """

    topic: str
    partitions: int
    records: int
    keys: int
    counts: tuple[int, ...]
    is_sampled: bool
    partitioners: tuple[tuple[PartitionerName, int], ...]
    cause: str
    split_keys: dict[bytes, dict[int, int]]
    after: tuple[PartitionerName, int] | None = None
    moving_keys: int = 0
    backlogs: tuple[Backlog, ...] = ()
    hot_keys: dict[bytes, dict[int, int]] = field(default_factory=dict)

    @property
    def skew(self) -> float:
        """Records of the busiest partition divided by the mean; 1 is perfectly even."""
        return skew_of(self.counts)

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        filling = self._fillings[0] if self._fillings else Filling(self.counts, ())
        summary = f"{'a sample of ' * self.is_sampled}{summary_of(filling)}"
        return draw_keys(self.topic, filling, summary)

    def __repr__(self) -> str:
        headline = (
            f"{self.topic}: {'a sample of ' * self.is_sampled}"
            f"{counted(self.records, 'record', commas=True)} with "
            f"{counted(self.keys, 'key', commas=True)} in {counted(self.partitions, 'partition')}"
        )
        empty = counted(self.counts.count(0), "has", "have")
        load = (
            f"The busiest partition has {percent(max(self.counts) / max(self.records, 1))} of them"
            f"{f', and {empty} none' if 0 in self.counts else ''}."
        )
        return "\n".join(
            [headline, load, *self._heat(), self.cause, *self._order(), *self._growth()]
        )

    def _repr_html_(self) -> str:
        report = (
            f'<pre style="white-space:pre-wrap;word-break:normal">{html.escape(repr(self))}</pre>'
        )
        return in_page(self.svg + report)

    def _heat(self) -> list[str]:
        if not self.hot_keys:
            return []
        keys = counted(len(self.hot_keys), "key is", "keys are", commas=True)
        return [f"{keys} hot, and more partitions cannot divide a key:", self._table(self.hot_keys)]

    def _table(self, keys: dict[bytes, dict[int, int]]) -> str:
        rows = [
            (
                key_text(key),
                percent(sum(counts.values()) / self.records),
                ", ".join(f"{index} ({count:,})" for index, count in counts.items()),
            )
            for key, counts in islice(keys.items(), _KEYS_SHOWN)
        ]
        return text_table(("key", "share", "partitions (records)"), rows)

    def _order(self) -> list[str]:
        if not self.split_keys:
            return [f"No key{' of the sample' * self.is_sampled} lies in several partitions."]
        keys = counted(len(self.split_keys), "key lies", "keys lie", commas=True)
        return [
            f"{keys} in several partitions, and can be read out of order. The most frequent:",
            self._table(self.split_keys),
        ]

    def _growth(self) -> list[str]:
        if self.after is None:
            return []
        name, total = self.after
        moves = (
            f"\nWith {total:,} partitions, {percent(self.moving_keys / max(self.keys, 1))} of the "
            f"keys move, if all producers use the partitioner {name}."
        )
        rows = [
            (backlog.group, backlog.records_text, ", ".join(backlog.keys))
            for backlog in self.backlogs
            if backlog.records or not backlog.is_exact
        ]
        if not rows:
            return [moves, "No group that this user may see has unread records of these keys now."]
        return [
            moves,
            "To keep their order, stop the producers and let these groups catch up first:",
            text_table(("group", "unread records that move", "with keys such as"), rows),
            "Only the groups that this user may see were checked.",
        ]


def examination_of(
    client: Client, scan: Scan, total: int | None, partitioner: PartitionerName | None, limit: int
) -> Examination:
    """Read a topic for `pabal.explore.examine`, which describes the arguments."""
    whole(limit, "limit", 2)
    key_partitioner(partitioner or "java")
    scan.locate()
    count = len(scan.ranges)
    if total is not None and whole(total, "partitions", 1, MAX_COUNT) <= count:
        raise ValueError(f"partitions is the new total, and {scan.topic} already has {count}")
    pairs, loads, is_sampled = _sample(scan, limit)
    keys, record_count = Counter[bytes](), loads.total()
    for (key, _), records in pairs.items():
        keys[key] += records
    split = {key for (key, _), records in pairs.items() if records < keys[key]}
    hot = {key for key, records in keys.items() if is_hot_key(records, record_count, count)}
    placement = explain(list(pairs), count)
    found = Examination(
        scan.topic,
        count,
        record_count,
        len(keys),
        tuple(loads[index] for index in range(count)),
        is_sampled,
        placement.rules if placement.is_certain else (),
        placement.cause(count) if keys else "No record has a key.",
        _located(split, pairs),
        hot_keys=_located(hot, pairs),
    )
    filling = _filling(pairs, found.counts)
    if total is None:
        return with_fillings(found, filling)
    name = partitioner or placement.likeliest
    old, new = (partitions_for(list(keys), size, partitioner=name) for size in (count, total))
    moving = sum(before != after for before, after in zip(old, new, strict=True))
    backlogs, _ = backlogs_of(scan, positions_of(client, scan), Rule(name, total), limit, math.inf)
    found = replace(found, after=(name, total), moving_keys=moving, backlogs=backlogs)
    return with_fillings(found, filling)


def _filling(pairs: Counter[tuple[bytes, int]], counts: tuple[int, ...]) -> Filling:
    keyless = list(counts)
    for (_, index), records in pairs.items():
        keyless[index] -= records
    every = [*pairs.items(), *(((None, at), count) for at, count in enumerate(keyless) if count)]
    entries = ((key, key, records) for (key, _), records in every)
    return filling_of(entries, [index for (_, index), _ in every], counts)


def _located(keys: set[bytes], pairs: Counter[tuple[bytes, int]]) -> dict[bytes, dict[int, int]]:
    """Return the records of these keys by partition, the most frequent key first."""
    found: defaultdict[bytes, dict[int, int]] = defaultdict(dict)
    for key, index in sorted(pair for pair in pairs if pair[0] in keys):
        found[key][index] = pairs[key, index]
    return dict(sorted(found.items(), key=lambda entry: -sum(entry[1].values())))


def _sample(scan: Scan, limit: int) -> tuple[Counter[tuple[bytes, int]], Counter[int], bool]:
    """Count records by key and partition, and by partition. Also return if they are a sample.

    A sample has both ends of each log, since a key that has moved lies in old and in new records.
    """
    limit = min(limit, offset_count(scan.ranges))
    newest = newest_share(scan.ranges, -(-limit // 2))
    oldest = {
        index: range(span.start, newest[index].start)[: len(newest[index])]
        for index, span in scan.ranges.items()
    }
    pairs: Counter[tuple[bytes, int]] = Counter()
    loads: Counter[int] = Counter()
    held_bytes = 0
    for ranges in (oldest, newest):
        with closing(scan.within(ranges).lists()) as lists:
            for records in lists:
                found = [(key, at.partition) for at in records if (key := at.key) is not None]
                new = {pair for pair in found if pair not in pairs}
                held_bytes += sum(len(key) + _BYTES_PER_KEY for key, _ in new)
                pairs.update(found)
                loads.update(record.partition for record in records)
                if held_bytes > _MOST_HELD_BYTES:
                    break
        if held_bytes > _MOST_HELD_BYTES and limit > 2:
            pairs.clear()
            return _sample(scan, min(loads.total(), limit) * 3 // 4)
    return pairs, loads, offset_count(oldest) + offset_count(newest) < offset_count(scan.ranges)
