"""Where the partitioners of several clients disagree, or two topics."""

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial, reduce
from itertools import compress, cycle, repeat
from operator import ne, or_
from pathlib import Path
from typing import TYPE_CHECKING, Any, Unpack

from pabal import _core
from pabal._base.arguments import GroupName, TopicName, items
from pabal._base.display import COLORS, aligned, html_table, legend_below, percent, plot_axes
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.differences import Differences
from pabal._partitioning.distribution import Spread, plan_of, spread_of
from pabal._partitioning.fonts import make_readable
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_sources import Key, Weight, tally_of
from pabal._partitioning.members import AssignorName
from pabal._partitioning.placing import count_of, place
from pabal._partitioning.reports import saved_as
from pabal._partitioning.subjects import subject_of
from pabal._partitioning.svg import escaped, in_page
from pabal.cluster._topic import Topic
from pabal.explore._live_topics import check_file_options, readable
from pabal.explore._pairing import KEYS_SHOWN, pairing_of
from pabal.tables._options import FileOptions

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Comparison", "compare"]

Places = tuple[int | None, ...]


@guiding()
@dataclass(frozen=True, repr=False)
class Comparison:
    """The keys that get different partitions from different partitioners, or in two topics.

    If such clients write to one topic, the records of these keys lose their order, compaction keeps
    a value in each partition, and joins miss them.

    Attributes
    ----------
    spreads : dict of str to Spread
        The distribution by each partitioner, or of each topic.
    differing_records : int
        How many of the records have such a key.
    keys : int
        The number of different keys, counting None as one. Of two topics, those that both have.
    hottest : tuple of (key, int, tuple)
        The keys with the most records: the key, its records, its partitions.
    causes : dict of str to str
        Why equal keys of two topics do not meet, each with a sentence: ``"partitions"``,
        ``"hash"``, ``"bytes"`` or ``"assignor"``.
    same_member_share : float or None
        For two topics and a group: the share of the keys that one member reads in both.
    verdict : tuple of str
        For two topics, the same in words.
    """

    spreads: dict[str, Spread]
    _differences: Differences
    differing_records: int
    keys: int
    hottest: tuple[tuple[Any, int, Places], ...]
    causes: dict[str, str] = field(default_factory=dict)
    same_member_share: float | None = None
    verdict: tuple[str, ...] = ()
    _subject: str = field(default="", compare=False)

    @property
    def differing(self) -> dict[Any, Places]:
        """For each key on which they disagree, its partitions in the order of `spreads`.

        None stands for a partitioner that scatters the key.
        """
        return self._differences.by_key

    @property
    def is_co_partitioned(self) -> bool:
        """Whether each key has one partition, which is the same everywhere, and not by chance."""
        agree = not self._differences.count
        return bool(self.keys) and agree and self.causes.keys() <= {"assignor"}

    def save(self, path: str | os.PathLike[str], *more: object) -> Path:
        """Write a report to an HTML file, as `Spread.save` does.

        Examples
        --------
        >>> compare(["AA", "B6"], 6).save(cluster.data_dir / "clients.html").name
        'clients.html'
        """
        return saved_as(path, self, *more)

    @property
    def differing_keys_share(self) -> float:
        """Share of the keys on which the partitioners disagree."""
        return self._differences.count / self.keys if self.keys else 0.0

    @property
    def differing_records_share(self) -> float:
        """Share of the records that have such a key."""
        return self.differing_records / self._first.records if self.keys else 0.0

    def plot(self, ax: "Axes | None" = None) -> "Axes":
        """Plot the partitions of the hottest keys. Needs matplotlib.

        A line joins the partitions of a key on which the partitioners disagree.
        """
        axes = plot_axes(ax, size=(7, 1.8 + 0.22 * len(self.hottest)))
        partitions = max(one.partitions for one in self.spreads.values())
        scattered_at = -max(1.0, partitions / 8)
        rows = [
            [scattered_at if place is None else place for place in places]
            for *_, places in self.hottest
        ]
        every = range(len(rows))
        axes.hlines(every, list(map(min, rows)), list(map(max, rows)), color="0.7", zorder=1)
        # Rings of different sizes stay visible where the partitioners agree.
        for index, (name, color) in enumerate(zip(self.spreads, cycle(COLORS))):
            size = (4 + 9 * index / max(len(self.spreads) - 1, 2)) ** 2
            axes.scatter(
                [row[index] for row in rows],
                every,
                s=size,
                edgecolors=color,
                facecolors="none" if index else color,
                linewidths=1.5,
                label=name,
            )
        ticks = {float(at): str(at) for at in range(0, partitions, -(-partitions // 16))}
        if any(scattered_at in row for row in rows):
            ticks[scattered_at] = "any"
        axes.set_xticks(list(ticks), list(ticks.values()))
        axes.set_yticks(every, [key_text(key) for key, *_ in self.hottest], parse_math=False)
        axes.set_ylim(len(rows) - 0.3, -0.8)
        axes.set_xlabel("partition")
        axes.set_title(f"disagreement on {percent(self.differing_keys_share)} of the keys")
        legend_below(axes)
        make_readable(axes)
        return axes

    def __str__(self) -> str:
        table = aligned([self._columns(), *self._rows()], "right")
        return "\n".join([self._headline(), *self.verdict[1:], table])

    __repr__ = __str__

    def _repr_html_(self) -> str:
        subjects = [self._subject]
        if self.verdict:
            sides = (plan_of(one).placed for one in self.spreads.values())
            subjects = [subject_of(side) for side in sides if side]
        first, *others = map(escaped, [self._headline(), *self.verdict[1:], *subjects])
        text = "".join(f"<p>{one}</p>" for one in [f"<b>{first}</b>", *others] if one)
        return in_page(text + html_table("", self._columns(), self._rows()))

    @property
    def _first(self) -> Spread:
        return next(iter(self.spreads.values()))

    def _headline(self) -> str:
        if self.verdict:
            return self.verdict[0]
        return (
            f"{counted(self._first.partitions, 'partition')}: disagreement on "
            f"{self._differences.count:,} of {counted(self.keys, 'key', commas=True)}, "
            f"with {percent(self.differing_records_share)} of the records"
        )

    def _columns(self) -> tuple[str, ...]:
        return ("key", "records", *self.spreads, "")

    def _rows(self) -> list[tuple[str, ...]]:
        return [
            (
                key_text(key),
                f"{count:,}",
                *("any" if place is None else str(place) for place in places),
                "differs" if len(set(places)) > 1 else "",
            )
            for key, count, places in self.hottest
        ]


def compare(
    keys: object,
    partitions: Any = None,
    *,
    key: Key = None,
    weight: Weight = None,
    partitioners: Iterable[PartitionerName | Partitioner]
    | Mapping[str, PartitionerName | Partitioner] = (
        "java",
        "kafka-python",
        "librdkafka",
    ),
    consumers: int = 0,
    assignor: AssignorName | None = None,
    group: GroupName | None = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
    **options: Unpack[FileOptions],
) -> Comparison:
    """Return the keys that get different partitions from different clients, or in two topics.

    ``compare(first, second)`` tells whether two topics are co-partitioned. Each is a `pabal.Topic`,
    or a plan from `spread`.

    Parameters
    ----------
    keys, partitions, key, weight, key_serializer, topic, **options
        As for `spread`. For two topics, the first two arguments are the topics.
    partitioners : iterable, or mapping
        Two or more names from `pabal.explore`, or callables. A mapping gives them labels.
    consumers, assignor
        For two topics: a group that would read both, as for `spread`. By default, that of a plan.
    group : str, optional
        Instead, a group that is reading both topics.

    Examples
    --------
    >>> compare(["AA", "B6", "B6", ""], partitions=6)
    6 partitions: disagreement on 2 of 3 keys, with 75% of the records
        key  records  java  kafka-python  librdkafka
         B6        2     0             0           5  differs
         AA        1     3             3           3
    (empty)        1     3             3         any  differs
    """
    check_file_options(compare, options)
    if isinstance(partitions, Spread | Topic):
        if weight is not None or key_serializer is not None or options:
            given = ", ".join(options) or "weight and key_serializer"
            raise TypeError(f"for two topics, pass {given} to spread() of each")
        return Comparison(*pairing_of(keys, partitions, key, consumers, assignor, group))
    if consumers or assignor or group:
        raise TypeError(
            "consumers, assignor and group are for two topics, as in compare(orders, payments); "
            "for the members that read one topic, use spread()"
        )
    if isinstance(partitions, Iterable):
        raise TypeError(
            "partitions is one number, or a second topic or spread(); to compare numbers of "
            "partitions, use explore.advise(rows, keys=[...], partitions=[...])"
        )
    if not isinstance(partitioners, Mapping):
        names = items(partitioners, "partitioners")
        partitioners = {getattr(one, "__name__", str(one)): one for one in names}
        if len(partitioners) < len(names):
            raise ValueError("partitioners has a name twice: give them labels with a dict")
    if len(partitioners) <= 1:
        raise ValueError(f"partitioners must name two or more, not {list(partitioners)}")
    tallied = tally_of(readable(keys), key, weight, key_serializer, topic, options=options)
    count = count_of(tallied, partitions)
    # Clients that hash alike are worked out once.
    rules = {
        label: key_partitioner(one) if isinstance(one, str) else label
        for label, one in partitioners.items()
    }
    unlike = dict(zip(rules.values(), partitioners.values(), strict=True))
    placed = {rule: place(tallied, count, one) for rule, one in unlike.items()}
    first = next(iter(placed.values()))
    homes: dict[object, Sequence[int | None]] = {}
    if any(one.may_split for one in placed.values()):
        names, counts, loads = first.by_key()
        identities = first.homes()
        for rule, one in placed.items():
            # Like a scattered key, one that a partitioner divides has no partition of its own.
            found = map(one.homes().__getitem__, identities)
            homes[rule] = [None if own[1:] else own[0] for own in found]
    else:
        names, counts, loads = first.keys, first.counts, first.loads
        homes = {rule: one.partitions for rule, one in placed.items()}
    base, *others = homes.values()
    each: list[Iterable[bool]] = [map(ne, base, other, strict=False) for other in others or [base]]
    differs = list(reduce(partial(map, or_), each))
    differences = Differences(names, [homes[rule] for rule in rules.values()], differs)
    spreads = {rule: spread_of(one) for rule, one in placed.items()}
    _, hottest = _core.largest(repeat(0), loads, KEYS_SHOWN).get(0, (0, []))
    return Comparison(
        {label: spreads[rule] for label, rule in rules.items()},
        differences,
        sum(compress(counts, differs)),
        len(names),
        tuple((names[at], counts[at], differences.of_row(at)) for at in hottest),
        _subject=subject_of(first, has_partitioner=False),
    )
