"""How evenly keys distribute records over partitions."""

import heapq
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.arguments import BrokerId, broker_ids
from pabal._base.display import html_table, percent, size_text, text_table
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._partitioning.capacity import BrokerLoad, Layout
from pabal._partitioning.drawn import Drawn, above_table, with_fillings
from pabal._partitioning.filling import FEW_BARS, MOST_KEYS, Filling, amount_text, filling_from
from pabal._partitioning.flow_drawing import FlowBars
from pabal._partitioning.flow_words import (
    cluster_findings,
    cluster_verdict,
    group_findings,
    group_verdict,
    listed,
    rate_text,
)
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_drawing import LAG, WIDTH, KeyBars, summary_of
from pabal._partitioning.key_words import share_text
from pabal._partitioning.members import GroupPlan, MemberLoad, Rebalance
from pabal._partitioning.placing import Placed
from pabal._partitioning.ranking import ranking_of
from pabal._partitioning.sheet import Sheet
from pabal._partitioning.skew import HOT, is_hot_key, skew_of
from pabal._partitioning.subjects import subject_of

__all__ = ["HOT", "Plan", "Spread", "is_hot_key", "plan_of", "skew_of", "spread_of", "with_plan"]

_HOTTEST_SHOWN = 5  # At most `MOST_KEYS`.
_BAR_CHARACTERS = 30


class Plan(NamedTuple):
    """What a `Spread` knows beyond its fields."""

    placed: Placed | None = None
    group: GroupPlan | None = None
    layout: Layout | None = None
    notes: tuple[str, ...] = ()
    losses: tuple[str, ...] = ()  # The brokers and racks that `without` was given, in words.


class _Planned(Drawn):
    __slots__ = ("_plan",)


@guiding()
@dataclass(frozen=True, repr=False)
class Spread(_Planned):
    """The distribution of records over partitions by their keys.

    A notebook draws which keys fill which partition, followed by the members and the brokers that
    carry them. `print` shows tables.

    Attributes
    ----------
    counts : tuple of int
        How many records each partition gets because of their keys.
    keys : tuple of int
        How many different keys each partition gets.
    hottest : tuple of (key, int, int)
        The keys with the most records: the key, its records, its partition.
    scattered : int
        The records that are not in `counts`, because their key does not decide their partition.
        `skew` and `idle` assume that they are spread evenly, as they are in the long run.
    weights : tuple of float
        The weight of each partition, with its part of the scattered records; empty without weights.
    key_count : int or None
        The number of different keys, if a key lies in several partitions; otherwise None.
    members : tuple
        For each consumer: its ``name``, ``partitions``, ``load`` and ``share`` of the load.
    brokers : tuple
        For each broker: its id as ``broker``, its ``rack``, the partitions that it ``leads`` and
        ``follows``, the ``share`` of the traffic that it leads, the bytes per second that are
        ``incoming`` and ``outgoing``, and the bytes on its ``disk``.
    """

    counts: tuple[int, ...]
    keys: tuple[int, ...]
    hottest: tuple[tuple[Any, int, int], ...]
    scattered: int = 0
    weights: tuple[float, ...] = ()
    key_count: int | None = None
    members: tuple[MemberLoad, ...] = ()
    brokers: tuple[BrokerLoad, ...] = ()

    @property
    def partitions(self) -> int:
        """Number of partitions."""
        return len(self.counts)

    @property
    def records(self) -> int:
        """Number of records, including the scattered ones."""
        return sum(self.counts) + self.scattered

    @property
    def loads(self) -> tuple[float, ...]:
        """The weight of each partition, or else its records with its part of the scattered ones."""
        part = self.scattered / self.partitions if self.scattered else 0
        return self.weights or tuple(count + part for count in self.counts)

    @property
    def skew(self) -> float:
        """Load of the busiest partition divided by the mean; 1 is perfectly even."""
        return skew_of(self.weights) if self.weights else skew_of(self.counts, self.scattered)

    @property
    def idle(self) -> int:
        """Number of partitions without records."""
        return max(self.counts.count(0) - self.scattered, 0)

    @property
    def idle_members(self) -> tuple[str, ...]:
        """The consumers that have no partition, or only empty ones."""
        return tuple(member.name for member in self.members if not member.load)

    @property
    def lag_growth(self) -> dict[str, float]:
        """The consumers that fall behind, each with its records per second, the fastest first.

        It needs ``consumers``, ``work`` and ``rate``.
        """
        if not (group := plan_of(self).group) or not (group.pace and group.pace.rate):
            raise ValueError("this spread has no lag: pass consumers=, work= and rate= to spread()")
        return group.lag_growth

    @property
    def highest_rate(self) -> float | None:
        """The most records per second with which all consumers keep up; None without ``work``."""
        return group.highest_rate if (group := plan_of(self).group) else None

    @property
    def joining(self) -> Rebalance | None:
        """What one more consumer does: the partitions ``moved``, and the ``members`` afterwards.

        Real members have random ids, with which ``fewest`` to ``most`` partitions move.
        """
        return group.joining if (group := plan_of(self).group) else None

    @property
    def leaving(self) -> Rebalance | None:
        """Like `joining`, if the busiest consumer leaves."""
        return group.leaving if (group := plan_of(self).group) else None

    @property
    def busiest_shares(self) -> tuple[float, float] | None:
        """Bounds on the busiest consumer's share, for any order in which the members join."""
        return group.busiest_shares if (group := plan_of(self).group) else None

    @property
    def replicas(self) -> tuple[tuple[int, ...], ...]:
        """The brokers of each partition, with the leader first; none if it is offline."""
        return layout.surviving if (layout := plan_of(self).layout) else ()

    def without(
        self, *, broker: BrokerId | Iterable[BrokerId] | None = None, rack: str | None = None
    ) -> Spread:
        """Return the same topic after the loss of brokers or of a rack. It shows only the brokers.

        Examples
        --------
        >>> from pabal import explore
        >>> plan = explore.spread(range(100), 6, brokers=3, racks=["a", "b", "c"])
        >>> [(one.rack, len(one.leads)) for one in plan.without(rack="a").brokers]
        [('b', 3), ('c', 3)]
        """
        plan = plan_of(self)
        if (layout := plan.layout) is None:
            raise ValueError("this spread has no brokers: pass brokers= to spread()")
        if broker is None and rack is None:
            raise TypeError("without() needs a broker= or a rack=")
        given = () if broker is None else broker if isinstance(broker, Iterable) else [broker]
        lost = broker_ids(given)
        if unknown := [one for one in lost if one not in layout.racks]:
            raise ValueError(f"there is no broker {unknown[0]!r}, only {listed(layout.racks)}")
        if rack is not None and not layout.in_rack(rack):
            racks = listed(dict.fromkeys(filter(None, layout.racks.values())))
            raise ValueError(f"there is no rack {rack!r}; the racks are {racks or 'not named'}")
        names = [f"broker{'s' * bool(lost[1:])} {listed(lost)}"] if lost else []
        if rack is not None:
            lost += layout.in_rack(rack)
            names.append(f"rack {rack}")
        changed = plan._replace(layout=layout.without(lost), losses=(*plan.losses, *names))
        return with_plan(self, changed)

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        plan, filling = plan_of(self), self._filling()
        if plan.losses and plan.layout:
            sheet = Sheet(self._headline(), "", WIDTH, filling.subject)
            (flow := FlowBars(sheet, filling)).add_brokers(plan.layout)
            return sheet.finished(flow.legend)
        keys = counted(self._key_count(), "key", commas=True)
        title = keys if any(self.keys) or not self.scattered else "scattered"
        sheet = Sheet(title, summary_of(filling), WIDTH, filling.subject)
        bars = KeyBars(sheet, self._with_carriers(filling))
        bars.add_verdict()
        bars.add_rows()
        flow = FlowBars(sheet, filling)
        if plan.group:
            flow.add_members(plan.group, self.loads)
        if plan.layout:
            flow.add_brokers(plan.layout)
        legend = [note for note in bars.legend() if note != LAG]
        return sheet.finished([*plan.notes, *legend, *flow.legend])

    def __str__(self) -> str:
        plan = plan_of(self)
        lines = [self._headline(), *([] if plan.losses else self._key_lines())]
        for (finding, figures), columns, rows, findings in self._flow_tables():
            lines += ["", f"{finding}. {figures}".strip(), text_table(columns, rows), *findings]
        return "\n".join([*lines, *plan.notes, self._filling().subject]).rstrip()

    __repr__ = __str__

    def _key_lines(self) -> list[str]:
        lines = []
        for partition, bar in enumerate(self._bars()):
            records = counted(self.counts[partition], "record", commas=True)
            keys = counted(self.keys[partition], "key", commas=True)
            weight = f", weight {amount_text(self.weights[partition])}" if self.weights else ""
            lines.append(f"{partition:>4} {bar:<{_BAR_CHARACTERS}} {records}, {keys}{weight}")
        figure = "{0:,}" if self.key_count is None else "{0:,} in partition {1}"
        if hot := ", ".join(f"{key_text(key)} ({figure.format(*at)})" for key, *at in self.hottest):
            lines.append(f"hottest keys: {hot}")
        return lines

    def _repr_html_(self) -> str:
        tables = []
        if not plan_of(self).losses:
            tables = [html_table(self._headline(), self._columns(), self._rows(), self._lengths())]
        tables += [html_table(title, *table) for (title, _), *table, _ in self._flow_tables()]
        return above_table(self.svg, "".join(tables))

    def _flow_tables(self) -> Iterator[tuple[Any, ...]]:
        """Yields the verdict, the columns, the rows and the findings of members and brokers."""
        _, group, layout, _, losses = plan_of(self)
        if group and not losses:
            columns, rows = _member_table(group)
            yield group_verdict(group), columns, rows, group_findings(group)
        if layout:
            rows = [_broker_row(one) for one in self.brokers]
            columns = ["broker", "rack", "leads", "in", "out", "disk", "led partitions"]
            yield cluster_verdict(layout), columns, rows, cluster_findings(layout)

    def _with_carriers(self, filling: Filling) -> Filling:
        """Keeps the fullest partitions, and names the member and the leader of each."""
        if not self.members and not self.brokers:
            return filling
        readers = {index: one.name for one in self.members for index in one.partitions}
        leaders = {index: f"on broker {one.broker}" for one in self.brokers for index in one.leads}
        bars = (
            bar._replace(
                reader=readers.get(bar.partition, ""), progress=leaders.get(bar.partition, "")
            )
            for bar in filling.bars[:FEW_BARS]
        )
        return filling._replace(bars=tuple(bars))

    def _key_count(self) -> int:
        return sum(self.keys) if self.key_count is None else self.key_count

    def _columns(self) -> tuple[str, ...]:
        return ("partition", "records", "keys", *["weight"] * bool(self.weights))

    def _repr_svg_(self) -> str:
        return self.svg

    def _filling(self) -> Filling:
        if self._fillings:
            return self._fillings[0]
        hottest = [(key, str(key), count, index) for key, count, index in self.hottest]
        return filling_from(self.counts, self.keys, hottest)._replace(
            scattered_count=self.scattered
        )

    def _rows(self) -> list[tuple[str, ...]]:
        columns = (range(self.partitions), self.counts, self.keys, self.weights)
        return [
            (str(partition), f"{count:,}", f"{keys:,}", *map(amount_text, weight))
            for partition, count, keys, *weight in zip(*filter(None, columns), strict=True)
        ]

    def _lengths(self) -> list[float]:
        most = max(sizes := self.weights or self.counts) or 1
        return [size / most for size in sizes]

    def _bars(self) -> list[str]:
        return ["█" * round(length * _BAR_CHARACTERS) for length in self._lengths()]

    def _headline(self) -> str:
        if losses := plan_of(self).losses:
            return f"Without {' and '.join(losses)}"
        scattered = f" ({self.scattered:,} scattered)" if self.scattered else ""
        return (
            f"{counted(self.records, 'record', commas=True)}{scattered}, "
            f"{counted(self._key_count(), 'key', commas=True)}, "
            f"{counted(self.partitions, 'partition')}: skew {self.skew:.2f}, {self.idle} idle"
        )


def _member_table(group: GroupPlan) -> tuple[list[str], list[list[str]]]:
    pace, behind = group.pace if group.pace and group.pace.rate else None, group.lag_growth
    rows = []
    for one in group.members:
        row = [one.name, share_text(one.share)]
        if pace:
            growth = behind.get(one.name)
            row += [percent(pace.usage(one.share)), f"+{amount_text(growth)}/s" if growth else "-"]
        rows.append([*row, listed(one.partitions) or "-"])
    return ["member", "load", *(["busy", "lag"] if pace else []), "partitions"], rows


def _broker_row(one: BrokerLoad) -> list[str]:
    traffic = ("-" if rate is None else rate_text(rate) for rate in (one.incoming, one.outgoing))
    disk = size_text(None if one.disk is None else round(one.disk))
    place = str(one.broker), one.rack or "-"
    return [*place, share_text(one.share), *traffic, disk, listed(one.leads) or "-"]


def plan_of(found: Spread) -> Plan:
    """Return what a spread knows beyond its fields."""
    return getattr(found, "_plan", Plan())


def with_plan(found: Spread, plan: Plan) -> Spread:
    """Return a copy of a spread with these members and brokers."""
    members = plan.group.members if plan.group else ()
    copy = replace(found, members=members, brokers=plan.layout.brokers if plan.layout else ())
    object.__setattr__(copy, "_plan", plan)
    return with_fillings(copy, *found._fillings)


def spread_of(placed: Placed) -> Spread:
    """Return the distribution of keys that have these partitions."""
    places, loads, count = placed.partitions, placed.loads, placed.partition_count
    counts, scattered = placed.totals(placed.counts)
    largest = _core.largest(places, loads, MOST_KEYS)
    keys = tuple(largest[index][0] if index in largest else 0 for index in range(count))
    rows = sorted(row for _, own in largest.values() for row in own)
    ranked = [row for row in rows if places[row] is not None]
    hottest = tuple(
        (placed.keys[row], placed.counts[row], places[row] or 0)
        for row in heapq.nlargest(_HOTTEST_SHOWN, ranked, key=loads.__getitem__)
    )
    sums, rest = placed.totals(loads) if placed.unit else (counts, scattered)
    weights = tuple(one + rest / count if rest else one for one in sums) if placed.unit else ()
    decided = (one for one, at in zip(placed.identities, places, strict=True) if at is not None)
    key_count = len(set(decided)) if placed.may_split else sum(keys)
    found = Spread(
        tuple(counts),
        keys,
        hottest,
        scattered,
        weights,
        None if key_count == sum(keys) else key_count,
    )
    entries = [(placed.keys[at], placed.identities[at], loads[at], at, places[at]) for at in rows]
    filling = filling_from(sums, keys, entries)._replace(
        scattered_count=rest,
        unit=placed.unit,
        ranking=ranking_of(
            (placed.keys, placed.identities, loads), places, may_split=placed.may_split
        ),
        subject=subject_of(placed),
    )
    return with_fillings(found, filling)
