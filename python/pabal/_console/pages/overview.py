"""The first page: what needs attention, the picture, and what has just changed."""

from functools import partial

from pabal._console.actions.groups import group_address
from pabal._console.local_cluster import outages_of
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import count_text, empty, figures, link, muted, time_text
from pabal._console.page_request import Visit, address
from pabal._console.pages.faults import active_faults, broker_buttons, fault_panels
from pabal._console.pages.findings import findings_panel
from pabal._console.pages.frame import Page
from pabal._console.pages.group_parts import lag_cell
from pabal._console.pages.picture import picture
from pabal._console.pages.topic_figures import rate_text
from pabal._console.pages.topic_parts import Total, total_of
from pabal._console.readings import subjects
from pabal._console.readings.changes import Changes
from pabal._health.layout import Layout
from pabal._protocol.descriptions import BrokerNode

__all__ = ["ROUTES"]

_MOST_MEASURED = 2000  # Partitions. The offsets of more are read only for the pages of topics.
_MOST_READERS = 4


def overview(visit: Visit) -> Page:
    """Return the overview."""
    return Page(
        "Overview",
        [
            findings_panel(visit),
            visit.panel("", lambda: _cluster(visit), kind="main"),
            visit.panel("Changes", lambda: _changes(visit), kind="side"),
            fault_panels(visit),
        ],
    )


def _cluster(visit: Visit) -> Child:
    cluster, buttons = visit.source.cluster, partial(broker_buttons, visit)
    out = outages_of(cluster) if cluster else {}
    if cluster and out and visit.peek(subjects.layout).value is None:
        # The buttons that bring brokers back must be there even if none has ever answered.
        brokers = (BrokerNode(one.id, "", -1, one.rack, is_fenced=False) for one in cluster.brokers)
        drawn = picture(Layout("", None, tuple(brokers), {}, {}), out, buttons)
        return [active_faults(visit), drawn, empty("No broker has named the topics yet.")]
    layout = visit.get(subjects.layout)
    kinds = layout.own, layout.internal
    counts: dict[str, Child] = {
        "Brokers up": f"{len(set(layout.running) - out.keys())} of {len(layout.brokers)}",
        "Topics": _count(*map(len, kinds)),
        "Partitions": _count(*(sum(len(one.partitions) for one in kind) for kind in kinds)),
    }
    if (writes := _writes(visit, layout, *(one.name for one in layout.own))).value is not None:
        counts["Writes"] = writes.show(rate_text)
    traffic = partial(_traffic, visit, layout)
    drawn = picture(layout, out, buttons, traffic, with_internal="internal" in visit.query)
    none = None if layout.topics else empty("There are no topics that this user may see.")
    return [figures(counts), active_faults(visit), drawn, none]


def _count(own: int, internal: int) -> Child:
    return count_text(own), internal > 0 and tag("small", f" + {internal:,} internal")


def _writes(visit: Visit, layout: Layout, *topics: str) -> Total:
    if len(layout.leaders) > _MOST_MEASURED:
        return total_of([])
    rates = visit.peek(subjects.rates).present or {}
    return total_of(rates.get(place) for topic in topics for place in layout.places[topic])


def _traffic(visit: Visit, layout: Layout, topic: str) -> Child:
    """Returns how fast a topic is written to, and the groups that read it."""
    writes, groups = _writes(visit, layout, topic), visit.peek(subjects.groups).present
    readers = groups.by_topic.get(topic, []) if groups else []
    lines = [
        tag(
            "li",
            link(one.id or "(empty id)", group_address(one.id)),
            muted("lag ", lag_cell(one.topics[topic])),
        )
        for one in readers[:_MOST_READERS]
    ]
    if rest := readers[_MOST_READERS:]:
        lines.append(tag("li", link(f"{len(rest):,} more", address("topics", topic))))
    return [
        bool(writes.value) and tag("small", writes.show(rate_text), title="Writes"),
        bool(lines) and tag("ul", lines, class_="readers", aria_label=f"Groups that read {topic}"),
    ]


def _changes(visit: Visit) -> Child:
    changes = visit.source.kept(Changes).latest
    if not changes:
        return empty("Nothing has changed while the console was watching.")
    entries = (
        tag(
            "li",
            tag("time", time_text(change.time, "%H:%M:%S")),
            tag("span", change.text),
            class_=change.tone,
            data_key=f"{change.time} {change.text}",
        )
        for change in changes
    )
    return tag("ol", entries, class_="changes", tabindex=0, aria_label="Changes, newest first")


ROUTES = {"": overview}
