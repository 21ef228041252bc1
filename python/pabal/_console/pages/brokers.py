"""The brokers, the metadata quorum and the feature levels; a broker's directories and settings."""

from collections import Counter
from collections.abc import Iterable
from datetime import datetime

from pabal._base.display import percent, size_text
from pabal._console.markup.charts import meter
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import (
    NOTHING,
    badge,
    count_text,
    duration_text,
    empty,
    facts,
    figures,
    link,
    muted,
    notice,
)
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.faults import broker_buttons, outages
from pabal._console.pages.frame import Page
from pabal._console.pages.settings import dotted, settings_table
from pabal._console.pages.topic_parts import footnote, missing, reasons
from pabal._console.readings import subjects
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
from pabal._health.layout import Layout
from pabal._protocol.descriptions import BrokerNode, FeatureDescription, LogDir, QuorumReplica

__all__ = ["ROUTES"]

_FULL = 0.9


@subject(every=10.0)
def _features(reading: Reading) -> FeatureDescription:
    return reading.answering_admin().describe_features(timeout=TIMEOUT)


def brokers(visit: Visit) -> Page:
    """Return the list of brokers."""
    return Page(
        "Brokers",
        [
            visit.panel("", lambda: _brokers(visit)),
            visit.panel("Metadata quorum", lambda: _quorum(visit), kind="main"),
            visit.panel("Feature levels", lambda: _levels(visit), kind="side"),
        ],
    )


def _counts(layout: Layout) -> tuple[Counter[int], Counter[int]]:
    """The leaders and the replicas of each broker."""
    states = [one for topic in layout.topics.values() for one in topic.partitions]
    replicas = Counter(broker for one in states for broker in one.replicas)
    return Counter(one.leader for one in states), replicas


def _state(node: BrokerNode, layout: Layout, out: dict[int, str]) -> Child:
    if outage := (layout.outages | out).get(node.id):
        return badge("bad", outage)
    return badge("good", "up"), node.id == layout.controller and [" ", badge("info", "controller")]


def _address(node: BrokerNode) -> Child:
    host = f"[{node.host}]" if ":" in node.host else node.host
    return tag("code", f"{host}:{node.port}") if host else muted(NOTHING)


def _bytes(directories: Iterable[LogDir] | None) -> int | None:
    if directories is None:
        return None
    return sum(replica.size for one in directories for replica in one.replicas.values())


def _use(directories: Iterable[LogDir]) -> float | None:
    """The used share of the fullest volume."""
    shares = (
        1 - one.usable_bytes / one.total_bytes
        for one in directories
        if one.total_bytes and one.usable_bytes is not None
    )
    return max(shares, default=None)


def _use_cell(directories: tuple[LogDir, ...]) -> Child:
    failed: Child = any(one.error for one in directories) and [
        badge("bad", "directory failed"),
        " ",
    ]
    if (share := _use(directories)) is None:
        return failed or muted(NOTHING)
    return failed, percent(share), meter(share, "bad" if share >= _FULL else "info")


def _size_cell(size: int | None) -> Child:
    return muted(NOTHING) if size is None else size_text(size)


def _brokers(visit: Visit) -> Child:
    layout, out = visit.get(subjects.layout), outages(visit)
    disks = visit.peek(subjects.disks)
    held = disks.value.directories if disks.value else {}
    leaders, replicas = _counts(layout)
    rack: Column[BrokerNode] = Column("Rack", lambda b: b.rack)
    columns: list[Column[BrokerNode]] = [
        Column(
            "Broker", lambda b: b.id, lambda b: link(f"Broker {b.id}", address("brokers", b.id))
        ),
        Column("State", lambda b: b.is_fenced, lambda b: _state(b, layout, out)),
        *([rack] if any(b.rack for b in layout.brokers) else []),
        Column("Address", cell=_address),
        Column("Leaders", lambda b: leaders[b.id], is_number=True),
        Column("Replicas", lambda b: replicas[b.id], is_number=True),
        Column(
            "Size",
            lambda b: _bytes(held.get(b.id)),
            lambda b: _size_cell(_bytes(held.get(b.id))),
            True,
        ),
        Column(
            "Disk use",
            lambda b: _use(held.get(b.id, ())),
            lambda b: _use_cell(held.get(b.id, ())),
            True,
        ),
    ]
    return [
        missing("Sizes", disks),
        reasons("broker", disks.value.unknown if disks.value else {}, "No sizes from"),
        tag(
            "div",
            table(visit, "brokers", layout.brokers, columns, if_empty=None),
            class_="unbroken",
        ),
        footnote(
            "Leaders and replicas count the topics that this user may see. "
            "Disk use is that of a broker's fullest volume, with all its files."
        ),
    ]


def _quorum(visit: Visit) -> Child:
    layout = visit.get(subjects.layout)
    if (quorum := layout.quorum) is None:
        if reason := layout.unknown.get("quorum"):
            return notice("bad", reason)
        return empty("This cluster does not describe a quorum; it may use ZooKeeper.")
    nodes = [(one, "leader" if one.id == quorum.leader else "voter") for one in quorum.voters]
    nodes.sort(key=lambda node: node[0].id)
    nodes += [(one, "observer") for one in sorted(quorum.observers, key=lambda one: one.id)]
    end = max((one.log_end_offset for one, _ in nodes), default=0)
    # By the leader's clock, which may differ from this machine's.
    now = max((one.last_fetch for one, _ in nodes if one.last_fetch), default=None)

    def behind(one: QuorumReplica) -> int | None:
        return None if one.log_end_offset < 0 else end - one.log_end_offset

    def ago(moment: datetime | None) -> Child:
        if moment is None or now is None:
            return muted("unknown")
        seconds = (now - moment).total_seconds()
        return "just now" if seconds < 2 else f"{duration_text(seconds)} ago"

    def role(name: str) -> Child:
        return badge("info", name) if name == "leader" else name

    columns: list[Column[tuple[QuorumReplica, str]]] = [
        Column("Node", lambda node: node[0].id),
        Column("Role", cell=lambda node: role(node[1])),
        Column("Offsets behind", lambda node: behind(node[0]), is_number=True),
        Column("Last fetch", cell=lambda node: ago(node[0].last_fetch), is_number=True),
        Column("Caught up", cell=lambda node: ago(node[0].last_caught_up), is_number=True),
    ]
    shown = {
        "Leader": f"Node {quorum.leader}" if quorum.leader >= 0 else "none",
        "Leader epoch": count_text(quorum.leader_epoch),
        "High watermark": count_text(quorum.high_watermark),
    }
    return figures(shown), table(visit, "nodes", nodes, columns, if_empty="It has no nodes.")


def _levels(visit: Visit) -> Child:
    features = visit.get(_features)

    def supported(name: str) -> str | None:
        return "{} to {}".format(*features.supported[name]) if name in features.supported else None

    columns: list[Column[str]] = [
        Column("Feature", cell=dotted),
        Column("Level", cell=lambda name: features.finalized.get(name, 0), is_number=True),
        Column("Supported", cell=lambda name: muted(supported(name) or NOTHING), is_number=True),
    ]
    names = sorted(features.finalized.keys() | features.supported.keys())
    return table(visit, "features", names, columns, if_empty="This cluster has no feature levels.")


def broker(visit: Visit, name: str) -> Page:
    """Return the page of one broker."""
    layout = visit.peek(subjects.layout).value
    node = next((one for one in layout.brokers if str(one.id) == name), None) if layout else None
    title = f"Broker {name}"
    if layout is None or node is None:

        def absent() -> Child:
            visit.get(subjects.layout)
            return empty(f"There is no broker {name}. ", link("See all.", address("brokers")))

        return Page(title, [visit.panel("", absent)])
    out = outages(visit)
    outage = out.get(node.id) or (node.is_fenced and layout.outages[node.id])

    def settings() -> Child:
        if outage:
            return empty(f"Only broker {name} knows its settings, and it is {outage}.")
        return settings_table(visit, "broker", name)

    panels = [
        visit.panel("", lambda: _summary(visit, node), kind="side"),
        visit.panel("Log directories", lambda: _directories(visit, node.id), kind="main"),
        visit.panel("Settings", settings),
    ]
    return Page(title, panels, beside=_state(node, layout, out))


def _summary(visit: Visit, node: BrokerNode) -> Child:
    layout = visit.get(subjects.layout)
    leaders, replicas = _counts(layout)
    cluster = visit.source.cluster
    is_local = cluster is not None and any(one.id == node.id for one in cluster.brokers)
    return [
        node.id in layout.sick and notice("bad", f"This broker is sick: {layout.sick[node.id]}."),
        figures(
            {"Leaders": count_text(leaders[node.id]), "Replicas": count_text(replicas[node.id])}
        ),
        facts({"Address": _address(node), "Rack": node.rack or muted("none")}),
        is_local and broker_buttons(visit, node.id),
    ]


def _directories(visit: Visit, broker: int) -> Child:
    disks = visit.get(subjects.disks)
    if broker not in disks.directories:
        return notice("bad", disks.unknown.get(broker, f"broker {broker} was not asked yet"))
    directories = disks.directories[broker]
    columns: list[Column[LogDir]] = [
        Column("Path", cell=lambda one: tag("code", one.path, class_="path")),
        Column("Replicas", lambda one: None if one.error else len(one.replicas), is_number=True),
        Column("Size", None, lambda one: _size_cell(None if one.error else _bytes([one])), True),
        Column("Free", None, lambda one: _size_cell(one.usable_bytes), True),
        Column("Disk use", None, lambda one: _use_cell((one,)), True),
    ]
    return [
        [notice("bad", f"{one.path}: {one.error}") for one in directories if one.error],
        table(visit, "directories", directories, columns, if_empty="The broker names none."),
    ]


ROUTES = {"brokers": brokers, "brokers/{name}": broker}
