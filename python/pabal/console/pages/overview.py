"""The first page: what needs attention, the picture, and what has just changed."""

from __future__ import annotations

from functools import partial

from pabal.console.local_cluster import outages_of
from pabal.console.markup.elements import Child, tag
from pabal.console.markup.parts import count_text, empty, figures, time_text
from pabal.console.page_request import Visit
from pabal.console.pages.faults import active_faults, broker_buttons, fault_panels
from pabal.console.pages.findings import findings_panel
from pabal.console.pages.frame import Page
from pabal.console.pages.picture import picture
from pabal.console.readings import subjects
from pabal.console.readings.changes import Changes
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
    cluster, buttons = visit.source.cluster, partial(broker_buttons, visit)
    out = outages_of(cluster) if cluster else {}
    if cluster and out and visit.peek(subjects.layout).value is None:
        # The buttons that bring brokers back must be there even if none has ever answered.
        brokers = (BrokerNode(one.id, "", -1, one.rack, is_fenced=False) for one in cluster.brokers)
        drawn = picture(Layout("", None, tuple(brokers), {}, {}), out, buttons)
        return [active_faults(visit), drawn, empty("No broker has named the topics yet.")]
    layout = visit.get(subjects.layout)
    topics = [topic for topic in layout.topics.values() if not topic.internal]
    counts = {
        "Brokers up": f"{len(set(layout.running) - out.keys())} of {len(layout.brokers)}",
        "Topics": count_text(len(topics)),
        "Partitions": count_text(sum(len(topic.partitions) for topic in topics)),
    }
    none = None if layout.topics else empty("There are no topics yet.")
    return [figures(counts), active_faults(visit), picture(layout, out, buttons), none]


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
