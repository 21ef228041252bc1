"""The sentences about the members and the brokers that carry a topic's load."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pabal._base.display import duration_text, size_text
from pabal._base.plurals import counted
from pabal._partitioning.capacity import BrokerLoad, Layout
from pabal._partitioning.key_words import share_text
from pabal._partitioning.members import GroupPlan, MemberLoad, Rebalance

__all__ = [
    "cluster_findings",
    "cluster_verdict",
    "group_findings",
    "group_verdict",
    "listed",
    "rate_text",
]

_MOST_LISTED = 8


def group_verdict(group: GroupPlan) -> tuple[str, str]:
    """Return who is the busiest member, and a sentence with the figures."""
    members, busiest = group.members, _busiest(group.members)
    size = f"{counted(len(members), 'member', commas=True)} with the assignor {group.assignor}"
    if not busiest.load or not members[1:]:
        return size, ""
    times = busiest.share * len(members)
    figures = [f"It has {share_text(busiest.share)} of the load, {times:.1f} times the even share."]
    if idle := [one.name.split()[-1] for one in members if not one.load]:
        figures.append(f"Idle: consumer{'s' * bool(idle[1:])} {listed(idle)}.")
    return f"Of {size}, {busiest.name} is the busiest", " ".join(figures)


def group_findings(group: GroupPlan) -> Iterator[str]:
    """Yield what the order of joining, one more member and one fewer do."""
    least, most = map(share_text, group.busiest_shares)
    if least != most:
        yield (
            "This assignor's result depends on the order in which members join, so the busiest "
            f"may have {least} to {most} of the load."
        )
    yield _change(group.joining, "joins", "Member ids are random, so")
    if group.leaving:
        yield _change(group.leaving, "leaves", "If another one leaves,")


def _change(change: Rebalance, verb: str, otherwise: str) -> str:
    moved = change.moved
    moves = counted(len(moved), "partition moves", "partitions move", commas=True)
    text = f"If {change.member} {verb}, " + (
        f"{moves} ({listed(moved)}), and the busiest then has "
        f"{share_text(_busiest(change.members).share)}."
        if moved
        else "no partition moves."
    )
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
