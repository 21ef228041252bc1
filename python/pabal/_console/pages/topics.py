"""The list of topics, and the form for a new one."""

from collections import Counter
from collections.abc import Collection
from typing import NamedTuple

from pabal._base.display import size_text
from pabal._console.actions.topics import create_topic
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import field, folded, form
from pabal._console.markup.parts import badge, count_text, link
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.faults import outages
from pabal._console.pages.frame import Page
from pabal._console.pages.topic_figures import Measures, rate_text, slow_down
from pabal._console.pages.topic_parts import STATES, Total, footnote, state_of, total_of
from pabal._console.readings import subjects
from pabal._health.layout import Layout
from pabal._protocol.partitions import TopicDescription

__all__ = ["ROUTES", "Summary", "summary_of"]


class Summary(NamedTuple):
    """The totals of a topic."""

    name: str
    partition_count: int
    factors: tuple[int, int]  # The lowest and highest replication factor.
    records: Total
    size: Total
    rate: Total
    states: Counter[str]

    @property
    def replication(self) -> str:
        """The replication factor, or its range."""
        return " to ".join(map(str, dict.fromkeys(self.factors)))

    @property
    def rank(self) -> int:
        """The place of its worst state."""
        return next((at for at, state in enumerate(STATES) if self.states[state]), len(STATES))

    def badges(self) -> Child:
        """Return the states other than the good one, with their numbers of partitions."""
        shown = [
            badge(tone, state if count == self.partition_count else f"{state}: {count:,}")
            for state, tone in STATES.items()
            if (count := self.states[state]) and (tone != "good" or len(self.states) == 1)
        ]
        return tag("span", shown, class_="row")


def summary_of(
    layout: Layout, topic: TopicDescription, measures: Measures, out: Collection[int]
) -> Summary:
    """Add up the partitions of a topic."""
    parts = [measures.of(topic.name, state) for state in topic.partitions]
    factors = {len(state.replicas) for state in topic.partitions}
    if layout.moves:  # While a partition moves, it lists its old and its new replicas.
        moves = {at: move for (name, at), move in layout.moves.items() if name == topic.name}
        factors = {
            len(one.replicas) - (len(moves[one.index].adding) if one.index in moves else 0)
            for one in topic.partitions
        }
    return Summary(
        topic.name,
        len(parts),
        (min(factors, default=0), max(factors, default=0)),
        total_of(one.records for one in parts),
        total_of(one.size_bytes for one in parts),
        total_of(one.rate for one in parts),
        Counter(state_of(layout, topic.name, state, out) for state in topic.partitions),
    )


def topics(visit: Visit) -> Page:
    """Return the list of topics."""
    layout = visit.peek(subjects.layout).value
    has_internal = layout is not None and bool(layout.internal)
    return Page(
        "Topics",
        [
            visit.panel("", lambda: _own(visit)),
            has_internal and visit.panel("", lambda: _internal(visit)),
        ],
    )


def _own(visit: Visit) -> Child:
    layout, measures = visit.get(subjects.layout), Measures(visit)
    own = layout.own
    return [
        folded("Create a topic", _creation(visit)),
        measures.gaps(),
        _table(visit, "topics", own, measures),
        bool(own)
        and footnote(
            "Records and writes are counted by offsets: compaction and transactions leave fewer "
            "records. Size is that of one replica of each partition."
        ),
    ]


def _internal(visit: Visit) -> Child:
    internal = visit.get(subjects.layout).internal
    return folded("Internal topics", _table(visit, "internal topics", internal, Measures(visit)))


def _table(visit: Visit, name: str, listed: list[TopicDescription], measures: Measures) -> Child:
    layout, out = visit.get(subjects.layout), outages(visit)
    columns: list[Column[Summary]] = [
        Column("Topic", lambda t: t.name, lambda t: link(t.name, address("topics", t.name))),
        Column("State", lambda t: t.rank, Summary.badges),
        Column("Partitions", lambda t: t.partition_count, is_number=True),
        Column("Replication", lambda t: t.factors, lambda t: t.replication, True),
        Column(
            "Records at most", lambda t: t.records.value, lambda t: t.records.show(count_text), True
        ),
        Column("Size", lambda t: t.size.value, lambda t: t.size.show(size_text), True),
        Column("Writes", lambda t: t.rate.value, lambda t: t.rate.show(rate_text), True),
    ]
    slow_down(visit, sum(len(topic.partitions) for topic in listed))
    rows = [summary_of(layout, topic, measures, out) for topic in listed]
    shown = table(
        visit,
        name,
        rows,
        columns,
        if_empty="There are no topics that this user may see.",
        find=lambda row: row.name,
        find_from=10,
    )
    return tag("div", shown, class_="unbroken named")


def _creation(visit: Visit) -> Child:
    return form(
        visit,
        "Create",
        create_topic,
        field("Name", "name", required=True),
        field("Partitions", "partitions", type="number", min=1, placeholder="default"),
        field("Replication", "replication", type="number", min=1, placeholder="default"),
        field("Settings, one per line", "settings", lines=2, placeholder="cleanup.policy=compact"),
    )


ROUTES = {"topics": topics}
