"""The sentences about the members and the brokers that carry a topic's load."""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence

from pabal._base.display import duration_text, percent, size_text
from pabal._base.plurals import counted
from pabal._partitioning.capacity import BrokerLoad, Layout
from pabal._partitioning.filling import amount_text
from pabal._partitioning.key_words import share_text
from pabal._partitioning.members import GroupPlan, MemberLoad, Rebalance

__all__ = [
    "cluster_findings",
    "cluster_verdict",
    "group_findings",
    "group_verdict",
    "listed",
    "pace_verdict",
    "rate_text",
]

_MOST_LISTED = 8


def group_verdict(group: GroupPlan) -> tuple[str, str]:
    """Return who falls behind or else who is the busiest member, and sentences with the figures."""
    finding, figures = _load_verdict(group)
    if group.pace is None or not _busiest(group.members).load:
        return finding, figures
    first, second = pace_verdict(group)
    return first, f"{second} {finding}. {figures}".strip()


def pace_verdict(group: GroupPlan) -> tuple[str, str]:
    """Return whether a group with a pace and a load keeps up, and sentences with the figures."""
    pace, members = group.pace, {one.name: one for one in group.members}
    assert pace is not None
    busiest = _busiest(group.members)
    bearable = _per_second(math.floor, pace.highest_rate(busiest.share))
    work = f"{amount_text(pace.work * 1000)} ms of work for a record"
    if not pace.rate:
        return f"The group can bear {bearable}", f"That is with {work}."
    limit = f"With {work}, the group can bear {bearable}."
    if not (behind := group.lag_growth):
        usage = (
            f"{busiest.name.capitalize()} works {percent(pace.usage(busiest.share))} of the time."
        )
        return f"The group keeps up with {_per_second(round, pace.rate)}", f"{usage} {limit}"
    name, *others = behind
    gets = pace.rate * group.record_share(worst := members[name])
    figures = [
        f"Of {_per_second(round, pace.rate)}, it gets {amount_text(gets)} from "
        f"partition{'s' * bool(worst.partitions[1:])} {listed(worst.partitions)}, and handles "
        f"{amount_text(gets - behind[name])}."
    ]
    if others:
        figures.append(f"Also behind: {_numbered(others)}.")
    growth = _per_second(round, behind[name])
    return f"{name.capitalize()} falls behind by {growth}", " ".join([*figures, limit])


def _per_second(rounded: Callable[[float], int], rate: float) -> str:
    text = amount_text(rounded(round(rate, 6)) if rate >= 100 else rate)
    return f"{text} record{'s' * (text != '1')} a second"


def _numbered(names: Sequence[str]) -> str:
    return f"consumer{'s' * bool(names[1:])} {listed(name.split()[-1] for name in names)}"


def _load_verdict(group: GroupPlan) -> tuple[str, str]:
    members, busiest = group.members, _busiest(group.members)
    size = f"{counted(len(members), 'member', commas=True)} with the assignor {group.assignor}"
    if not busiest.load or not members[1:]:
        return size, ""
    times = busiest.share * len(members)
    figures = [f"It has {share_text(busiest.share)} of the load, {times:.1f} times the even share."]
    if idle := [one.name for one in members if not one.load]:
        figures.append(f"Idle: {_numbered(idle)}.")
    return f"Of {size}, {busiest.name} is the busiest", " ".join(figures)


def group_findings(group: GroupPlan) -> Iterator[str]:
    """Yield what the order of joining, one more member and one fewer do."""
    least, most = map(share_text, group.busiest_shares)
    if least != most:
        yield (
            "This assignor's result depends on the order in which members join, so the busiest "
            f"may have {least} to {most} of the load."
        )
        if group.pace:
            high, low = map(group.pace.highest_rate, group.busiest_shares)
            bounds = f"{amount_text(low)} to {_per_second(math.floor, high)}"
            yield f"The group can then bear {bounds}."
    yield _change(group, group.joining, "joins", "Member ids are random, so")
    if group.leaving:
        yield _change(group, group.leaving, "leaves", "If another one leaves,")


def _change(group: GroupPlan, change: Rebalance, verb: str, otherwise: str) -> str:
    moved, share = change.moved, _busiest(change.members).share
    moves = counted(len(moved), "partition moves", "partitions move", commas=True)
    text = f"If {change.member} {verb}, " + (
        f"{moves} ({listed(moved)}), and the busiest then has {share_text(share)}."
        if moved
        else "no partition moves."
    )
    if group.pace and moved and share:
        text += f" The group then bears {_per_second(math.floor, group.pace.highest_rate(share))}."
    varies = change.fewest < change.most
    return f"{text} {otherwise} {change.fewest:,} to {change.most:,} may move." if varies else text


def _busiest(members: Iterable[MemberLoad]) -> MemberLoad:
    return max(members, key=lambda one: one.load)


def cluster_verdict(layout: Layout) -> tuple[str, str]:
    """Return which broker leads the most traffic, and a sentence with the figures."""
    brokers = layout.brokers
    if not brokers:
        return "All brokers are lost", ""
    busiest, racks = _leader(layout), {one.rack for one in brokers} - {None}
    size = counted(len(brokers), "broker", commas=True)
    size += f" in {counted(len(racks), 'rack')}" if racks else ""
    figures = [
        f"It leads {share_text(busiest.share)} of the traffic.",
        f"A partition has {counted(len(layout.replicas[0]), 'replica')}.",
    ]
    if (rate := layout.bytes_per_second) is not None:
        figures.append(f"Producers send {rate_text(rate)}.")
        if between := layout.between_racks:
            figures.append(f"Replication moves {rate_text(rate * between)} between racks.")
    if disks := [one.disk for one in brokers if one.disk is not None]:
        figures.append(
            f"For {duration_text(layout.retention)}, the disks hold {_size(sum(disks))}, and the "
            f"fullest {_size(max(disks))}."
        )
    return f"Of {size}, broker {busiest.broker} is the busiest", " ".join(figures)


def cluster_findings(layout: Layout) -> Iterator[str]:
    """Yield what the worst loss of a broker and of a rack does, or the loss that has happened."""
    yield from _losses(layout)
    if layout.is_planned and len(layout.racks) > 1:
        yield _on_kafka(layout)


def _on_kafka(layout: Layout) -> str:
    has_all = len(layout.replicas[0]) == len(layout.racks)
    figures = ["the share that each broker leads"]
    if layout.bytes_per_second is not None:
        figures.append("what it sends" if has_all else "its traffic")
    if layout.retention is not None and not has_all:
        figures.append("its disk")
    text = (
        "This is pabal's placement. Kafka shuffles the brokers for each round of partitions, so "
        f"these figures vary there: {', '.join(figures)}, and the effect of a loss."
    )
    if not layout.lost and (bounds := layout.busiest_shares_on_kafka):
        least, most = map(share_text, bounds)
        text += f" The busiest may lead {least} to {most}." * (least != most)
    return text


def _losses(layout: Layout) -> Iterator[str]:
    if layout.lost:
        names = f"broker{'s' * (len(layout.lost) > 1)} {listed(sorted(layout.lost))}"
        yield _loss(f"Without {names}", layout)
        return
    racks = dict.fromkeys(rack for rack in layout.racks.values() if rack)
    for kind, choices in (
        ("broker", {str(one): [one] for one in layout.racks}),
        ("rack", {rack: layout.in_rack(rack) for rack in racks}),
    ):
        if len(choices) > 1:
            after = {name: layout.without(brokers) for name, brokers in choices.items()}
            worst = max(after, key=lambda name: _harm(after[name]))
            yield _loss(f"The worst {kind} to lose is {worst}: without it", after[worst])


def _harm(layout: Layout) -> tuple[float, float]:
    return layout.share_of(_with_copies(layout, 0)), _leader(layout).share


def _loss(opening: str, layout: Layout) -> str:
    if not (brokers := layout.brokers):
        return f"{opening}, all partitions are offline."
    busiest = _leader(layout)
    text = f"{opening}, broker {busiest.broker} leads {share_text(busiest.share)} of the traffic"
    text += "." if busiest.outgoing is None else f", and sends {rate_text(busiest.outgoing)}."
    if offline := _with_copies(layout, 0):
        text += f" {counted(len(offline), 'partition is', 'partitions are', commas=True)} offline."
    if len(layout.replicas[0]) > 1 and (single := _with_copies(layout, 1)):
        have = counted(len(single), "partition has", "partitions have", commas=True)
        text += f" {have} only one copy."
    if layout.bytes_per_second and layout.retention:
        copies = sum(
            share * min(len(own), len(brokers))
            for share, own, left in zip(
                layout.shares, layout.replicas, layout.surviving, strict=True
            )
            if left
        )
        mean = copies * layout.bytes_per_second * layout.retention / len(brokers)
        text += f" To restore the copies, the others need {_size(mean)} of disk on average."
    return text


def _with_copies(layout: Layout, count: int) -> list[int]:
    return [index for index, own in enumerate(layout.surviving) if len(own) == count]


def _leader(layout: Layout) -> BrokerLoad:
    return max(layout.brokers, key=lambda one: one.share)


def rate_text(bytes_per_second: float) -> str:
    """Return a traffic, such as ``1.5 MiB/s``."""
    return f"{_size(bytes_per_second)}/s"


def _size(size_bytes: float) -> str:
    return size_text(round(size_bytes))


def listed(items: Iterable[object]) -> str:
    """Return the first few items.

    Examples
    --------
    >>> listed([1, 2]), listed(range(20))
    ('1, 2', '0, 1, 2, 3, 4, 5, 6, 7 and 12 more')
    """
    texts = list(map(str, items))
    more = f" and {len(texts) - _MOST_LISTED:,} more" if texts[_MOST_LISTED:] else ""
    return ", ".join(texts[:_MOST_LISTED]) + more
