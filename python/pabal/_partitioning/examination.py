"""What a live topic shows about its keys: their partitioner, their order, and which would move."""

import html
import math
from collections import defaultdict
from dataclasses import dataclass, field, replace
from itertools import islice

from pabal._base.arguments import whole
from pabal._base.display import html_table, percent, text_table
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._client.producing.partitioners import MAX_COUNT, key_partitioner
from pabal._client.requests import Client
from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.settings import PartitionerName
from pabal._keys.placement import explain
from pabal._partitioning.backlogs import Backlog, backlogs_of, positions_of
from pabal._partitioning.distribution import spread_of
from pabal._partitioning.drawn import Drawn, with_fillings
from pabal._partitioning.filling import Filling
from pabal._partitioning.flow_words import listed
from pabal._partitioning.growth import changed_homes
from pabal._partitioning.key_counts import Tally
from pabal._partitioning.key_drawing import draw_keys, summary_of
from pabal._partitioning.key_sources import Key, Weight, tally_of
from pabal._partitioning.key_words import key_label
from pabal._partitioning.labels import distinct_labels
from pabal._partitioning.placing import Choice, Placed, as_read, place
from pabal._partitioning.skew import is_hot_key, skew_of
from pabal._partitioning.svg import in_page
from pabal._partitioning.topic_counts import LIMIT
from pabal.tables._reading.scan import Scan

__all__ = ["LIMIT", "Examination", "examination_of", "examined"]

_KEYS_SHOWN, _KEY_COLUMNS = 5, 32

_Table = tuple[tuple[str, ...], list[tuple[str, ...]]]  # The headings and the rows.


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
        The keys that would get another partition than the one in which they lie.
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
    after: tuple[str, int] | None = None
    moving_keys: int = 0
    backlogs: tuple[Backlog, ...] = ()
    hot_keys: dict[bytes, dict[int, int]] = field(default_factory=dict)

    @property
    def skew(self) -> float:
        """Load of the busiest partition divided by the mean; 1 is perfectly even."""
        return self._fillings[0].skew if self._fillings else skew_of(self.counts)

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        filling = self._fillings[0] if self._fillings else Filling(self.counts, ())
        summary = f"{'a sample of ' * self.is_sampled}{summary_of(filling)}"
        return draw_keys(self.topic, filling, summary)

    def __repr__(self) -> str:
        return "\n".join(
            one if isinstance(one, str) else text_table(*one) for one in self._report()
        )

    def _repr_html_(self) -> str:
        parts = (
            f'<p style="margin:4px 0">{html.escape(one)}</p>'
            if isinstance(one, str)
            else html_table("", *one)
            for one in self._report()
        )
        return in_page(self.svg + "".join(parts))

    def _report(self) -> list[str | _Table]:
        headline = (
            f"{self.topic}: {'a sample of ' * self.is_sampled}"
            f"{counted(self.records, 'record', commas=True)} with "
            f"{counted(self.keys, 'key', commas=True)} in {counted(self.partitions, 'partition')}"
        )
        empty = counted(self.counts.count(0), "has", "have")
        share = f"{percent(max(self.counts) / max(self.records, 1))} of them"
        if self._is_weighted:
            share = f"{percent(self.skew / self.partitions)} of the load"
        load = (
            f"The busiest partition has {share}{f', and {empty} none' if 0 in self.counts else ''}."
        )
        return [headline, load, *self._heat(), self.cause, *self._order(), *self._growth()]

    @property
    def _is_weighted(self) -> bool:
        return any(filling.unit for filling in self._fillings)

    def _heat(self) -> list[str | _Table]:
        if not self.hot_keys:
            return []
        keys = counted(len(self.hot_keys), "key is", "keys are", commas=True)
        return [f"{keys} hot, and more partitions cannot divide a key:", self._table(self.hot_keys)]

    def _table(self, keys: dict[bytes, dict[int, int]]) -> _Table:
        shown = dict(islice(keys.items(), _KEYS_SHOWN))
        # Like the drawing, it keeps the part in which long keys differ.
        labels = distinct_labels(map(key_label, shown), _KEY_COLUMNS)
        rows: list[tuple[str, ...]] = [
            (
                labels[key_label(key)],
                percent(sum(counts.values()) / self.records),
                listed(f"{index} ({count:,})" for index, count in counts.items()),
            )
            for key, counts in shown.items()
        ]
        share = "share of records" if self._is_weighted else "share"
        return ("key", share, "partitions (records)"), rows

    def _order(self) -> list[str | _Table]:
        if not self.split_keys:
            return [f"No key{' of the sample' * self.is_sampled} lies in several partitions."]
        keys = counted(len(self.split_keys), "key lies", "keys lie", commas=True)
        return [
            f"{keys} in several partitions, and can be read out of order. The most frequent:",
            self._table(self.split_keys),
        ]

    def _growth(self) -> list[str | _Table]:
        if self.after is None:
            return []
        name, total = self.after
        moves = (
            f"\nWith {total:,} partitions, {percent(self.moving_keys / max(self.keys, 1))} of the "
            f"keys move, if all producers use the partitioner {name}."
        )
        rows: list[tuple[str, ...]] = [
            (backlog.group, backlog.records_text, ", ".join(backlog.keys))
            for backlog in self.backlogs
            if backlog.records or not backlog.is_exact
        ]
        if not rows:
            return [moves, "No group that this user may see has unread records of these keys now."]
        return [
            moves,
            "To keep their order, stop the producers and let these groups catch up first:",
            (("group", "unread records that move", "with keys such as"), rows),
            "Only the groups that this user may see were checked.",
        ]


def examination_of(
    client: Client,
    scan: Scan,
    total: int | None,
    partitioner: Choice,
    limit: int,
    key: Key = None,
    weight: Weight = None,
) -> Examination:
    """Read a topic for `pabal.explore.examine`, which describes the arguments."""
    whole(limit, "limit", 2)
    if not callable(partitioner):
        key_partitioner(partitioner or "java")
    scan.locate()
    count = len(scan.ranges)
    if total is not None and whole(total, "partitions", 1, MAX_COUNT) <= count:
        raise ValueError(f"partitions is the new total, and {scan.topic} already has {count}")
    tallied = tally_of(scan, key, weight, limit=limit)
    found = examined(tallied, old := as_read(tallied))
    if total is None:
        return found
    new = place(tallied, total, partitioner)
    rule = partitioner or (tallied.origin.partitioner if tallied.origin else "java")
    backlogs, _ = backlogs_of(scan, positions_of(client, scan), (rule, total), limit, math.inf)
    moving = len(changed_homes(old, new))
    grown = replace(found, after=(new.partitioner, total), moving_keys=moving, backlogs=backlogs)
    return with_fillings(grown, *found._fillings)


def examined(tallied: Tally, placed: Placed) -> Examination:
    """Return the examination of keys that have these partitions."""
    count, found = placed.partition_count, spread_of(placed)
    homes: dict[bytes, dict[int, int]] = {}
    loads: dict[bytes, float] = defaultdict(int)
    for identity, index, records, load in zip(
        placed.identities, placed.partitions, placed.counts, placed.loads, strict=True
    ):
        if index is not None and (key := key_bytes(identity)) is not None:
            homes.setdefault(key, {})[index] = records
            loads[key] += load
    rows = (tallied.serialized, tallied.origin.homes) if tallied.origin else None
    pairs = zip(*rows or (placed.serialized, placed.partitions), strict=True)
    placement = explain(
        [
            (sent, at)
            for key, at in pairs
            if (sent := key_bytes(key)) is not None and at is not None
        ],
        count,
    )

    def ranked(keys: list[bytes]) -> dict[bytes, dict[int, int]]:
        keys.sort(key=lambda key: (-loads[key], key))
        return {key: dict(sorted(homes[key].items())) for key in keys}

    total = sum(placed.loads)
    result = Examination(
        placed.topic,
        count,
        found.records,
        len(homes),
        found.counts,
        placed.is_sampled,
        placement.rules if placement.is_certain else (),
        placement.cause(count) if homes else "No record has a key.",
        ranked([key for key, own in homes.items() if len(own) > 1]),
        hot_keys=ranked([key for key, load in loads.items() if is_hot_key(load, total, count)]),
    )
    return with_fillings(result, *found._fillings)
