"""The picture of a cluster: brokers are columns, topics are rows, and replicas are tiles."""

from collections import Counter
from collections.abc import Callable, Mapping
from itertools import groupby

from pabal._base.plurals import counted
from pabal._console.local_cluster import CUT_OFF
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import badge, link, muted
from pabal._console.page_request import address
from pabal._health.layout import Layout
from pabal._protocol.descriptions import BrokerNode
from pabal._protocol.partitions import PartitionState, TopicDescription, TopicPartition

__all__ = ["picture"]

_MOST_REPLICAS = 600  # Above this, a tile stands for all replicas of a topic on a broker.
_MOST_IN_A_ROW = 40  # The same, for one topic's replicas on a broker.
_MOST_ROWS = 24

# Each has a shape of its own, besides its colour.
_ROLES = {
    "leader": "leader",
    "follower": "in sync",
    "moving": "moving",
    "behind": "behind",
    "offline": "offline",
}
_FAILING = ("behind", "offline")

Roles = dict[int, dict[int, str]]  # By broker and partition.


def picture(
    layout: Layout,
    outages: Mapping[int, str],
    controls: Callable[[int], Child],
    traffic: Callable[[str], Child] = lambda _: None,
    *,
    with_internal: bool = False,
) -> Child:
    """Return the picture. ``outages`` has what is known about brokers besides the layout."""
    brokers = sorted(layout.brokers, key=lambda broker: (broker.rack or "", broker.id))
    fenced = {one.id for one in brokers if one.is_fenced}
    states = layout.outages | dict(outages)
    down = fenced | {one for one in outages if outages[one] != CUT_OFF}  # Clients reach those.
    roles = {name: _roles(layout, topic, down) for name, topic in layout.topics.items()}
    names, internal = [one.name for one in layout.own], [one.name for one in layout.internal]
    is_dense = sum(len(held) for name in names for held in roles[name].values()) > _MOST_REPLICAS
    if with_internal:
        names += internal
    if len(names) > _MOST_ROWS:
        names.sort(key=lambda name: not _is_failing(roles[name]))
    rows = [
        _row(layout.topics[name], roles[name], brokers, is_dense, traffic(name))
        for name in names[:_MOST_ROWS]
    ]
    if rest := names[_MOST_ROWS:]:
        more = link(counted(len(rest), "more topic", commas=True), address("topics"))
        rows.append(_summed_row(more, [roles[name] for name in rest], brokers))
    if internal and not with_internal:
        unfold = link(counted(len(internal), "internal topic"), address(internal="yes"))
        rows.append(_summed_row(unfold, [roles[name] for name in internal], brokers))
    heads = (
        _head(broker, states.get(broker.id), broker.id == layout.controller, controls(broker.id))
        for broker in brokers
    )
    head = tag("thead", _racks(brokers), tag("tr", tag("td"), heads))
    columns = tag("colgroup", tag("col"), (tag("col") for _ in brokers))
    grid = tag("table", columns, head, tag("tbody", rows), class_="picture")
    return [
        tag("div", grid, class_="scroll", tabindex=0, role="group", aria_label="Replicas"),
        with_internal and tag("nav", link("Fold the internal topics", address())),
        _key() if rows else None,
    ]


def _roles(layout: Layout, topic: TopicDescription, down: set[int]) -> Roles:
    roles: Roles = {}
    for state in topic.partitions:
        move = layout.moves.get(TopicPartition(topic.name, state.index)) if layout.moves else None
        for broker in state.replicas:
            is_moving = move is not None and broker in move.adding
            role = "offline" if broker in down else _role(state, broker, is_moving)
            roles.setdefault(broker, {})[state.index] = role
    return roles


def _role(state: PartitionState, broker: int, is_moving: bool) -> str:
    if state.leader < 0:
        return "offline"
    if state.leader == broker:
        return "leader"
    if is_moving:
        return "moving"
    return "follower" if broker in state.isr else "behind"


def _is_failing(roles: Roles) -> bool:
    return any(role in _FAILING for held in roles.values() for role in held.values())


def _racks(brokers: list[BrokerNode]) -> Child:
    if not any(broker.rack for broker in brokers):
        return None
    racks = (
        tag("th", tag("span", rack or "no rack"), colspan=len(list(members)), scope="colgroup")
        for rack, members in groupby(brokers, key=lambda broker: broker.rack)
    )
    return tag("tr", tag("td"), racks, class_="racks")


def _head(broker: BrokerNode, outage: str | None, is_controller: bool, controls: Child) -> Element:
    name = link(f"Broker {broker.id}", address("brokers", broker.id))
    marks = outage and badge("bad", outage), is_controller and not outage and muted("controller")
    return tag(
        "th",
        tag("div", name, marks, class_="broker"),
        controls,
        scope="col",
        class_=outage and "out",
        data_key=broker.id,
    )


def _row(
    topic: TopicDescription, roles: Roles, brokers: list[BrokerNode], is_dense: bool, traffic: Child
) -> Element:
    is_summed = is_dense or topic.internal or any(len(r) > _MOST_IN_A_ROW for r in roles.values())

    def tiles(held: dict[int, str]) -> Child:
        if is_summed:
            return _sums(Counter(held.values()))
        return (
            _tile(role, index, f"{topic.name}-{index}: {_ROLES[role]}", index)
            for index, role in held.items()
        )

    cells = (_cell(broker, tiles(roles.get(broker.id, {}))) for broker in brokers)
    name = tag("th", link(topic.name, address("topics", topic.name)), traffic, scope="row")
    return tag("tr", name, cells, class_=topic.internal and "internal", data_key=topic.name)


def _summed_row(name: Child, topics: list[Roles], brokers: list[BrokerNode]) -> Element:
    counts: dict[int, Counter[str]] = {broker.id: Counter() for broker in brokers}
    for roles in topics:
        for broker, held in roles.items():
            counts[broker].update(held.values())
    cells = (_cell(broker, _sums(counts[broker.id])) for broker in brokers)
    return tag("tr", tag("th", name, scope="row"), cells)


def _cell(broker: BrokerNode, tiles: Child) -> Element:
    return tag("td", tag("div", tiles, class_="tiles"), data_key=broker.id)


def _sums(counts: Counter[str]) -> Child:
    return (
        _tile(role, f"{counts[role]:,}\N{MULTIPLICATION SIGN}", f"{counts[role]} {text}", role)
        for role, text in _ROLES.items()
        if counts[role]
    )


def _tile(role: str, text: str | int, title: str, key: object) -> Element:
    return tag(
        "span", text, class_=f"tile {role}", title=title, role="img", aria_label=title, data_key=key
    )


def _key() -> Element:
    entries = [tag("li", tag("span", class_=f"tile {role}"), text) for role, text in _ROLES.items()]
    note = tag("li", "A number is a partition; 5\N{MULTIPLICATION SIGN} stands for five.")
    return tag("ul", entries, note, class_="key")
