"""The first page: what needs attention, the picture, and what has just changed."""

from __future__ import annotations

from pabal.console.markup.elements import Child, tag
from pabal.console.markup.parts import count_text, empty, figures, time_text
from pabal.console.pages.faults import active_faults, broker_buttons, fault_panels, outages
from pabal.console.pages.findings import findings_panel
from pabal.console.pages.frame import Page
from pabal.console.pages.picture import picture
from pabal.console.readings import subjects
from pabal.console.readings.changes import Changes
from pabal.console.visit import Visit
from pabal.descriptions import BrokerNode
from pabal.health.layout import Layout

__all__ = ["ROUTES"]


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
    out = outages(visit)
    layout = _layout(visit, out)
    topics = [topic for topic in layout.topics.values() if not topic.internal]
    counts = {
        "Brokers up": f"{len(set(layout.running) - out.keys())} of {len(layout.brokers)}",
        "Topics": count_text(len(topics)),
        "Partitions": count_text(sum(len(topic.partitions) for topic in topics)),
    }
    drawn = picture(layout, out, lambda broker: broker_buttons(visit, broker))
    return [figures(counts), active_faults(visit), drawn]


def _layout(visit: Visit, out: dict[int, str]) -> Layout:
    """The buttons that start brokers must be there even if no broker has ever answered."""
    cluster = visit.source.cluster
    if cluster and len(out) == len(cluster.brokers) and not visit.peek(subjects.layout).value:
        brokers = (BrokerNode(one.id, "", -1, one.rack, is_fenced=True) for one in cluster.brokers)
        return Layout("", None, tuple(brokers), {}, {})
    return visit.get(subjects.layout)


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
