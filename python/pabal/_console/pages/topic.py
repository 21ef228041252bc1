"""A topic: its figures, partitions and groups, and the forms that change and delete it."""

from pabal._base.display import size_text
from pabal._client.requests.own_topics import keeper_of
from pabal._console.actions.topics import add_partitions, clear_topic, delete_topic
from pabal._console.markup.charts import meter
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import field, folded, form, may_run
from pabal._console.markup.parts import (
    NOTHING,
    badge,
    count_text,
    empty,
    figures,
    link,
    muted,
    notice,
)
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.faults import outages
from pabal._console.pages.frame import Page
from pabal._console.pages.group_parts import groups_of_topic
from pabal._console.pages.settings import is_compacted
from pabal._console.pages.topic_figures import Figures, Measures, rate_text, slow_down
from pabal._console.pages.topic_parts import STATES, numbers_text, of_topic, state_of
from pabal._console.pages.topics import summary_of
from pabal._console.readings import subjects
from pabal._protocol.partitions import TopicDescription, TopicPartition

__all__ = ["ROUTES"]


def topic(visit: Visit, topic: str) -> Page:
    """Return the first tab of a topic."""

    def panels(described: TopicDescription) -> Child:
        changes = add_partitions, delete_topic
        may_change = not keeper_of(topic) and any(may_run(visit, a, topic=topic) for a in changes)
        return [
            visit.panel("", lambda: _partitions(visit, described)),
            groups_of_topic(visit, topic),
            may_change and visit.panel("", lambda: _changes(visit, described)),
        ]

    return of_topic(visit, topic, panels)


def _partitions(visit: Visit, topic: TopicDescription) -> Child:
    layout, measures, out = visit.get(subjects.layout), Measures(visit), outages(visit)
    slow_down(visit, len(topic.partitions))
    total = summary_of(layout, topic, measures, out)
    rows = [measures.of(topic.name, state) for state in topic.partitions]
    largest = max((row.size_bytes or 0 for row in rows), default=0)

    def number(row: Figures) -> Child:
        index = row.state.index
        return link(index, address("topics", topic.name, "records", partition=index))

    def leader(row: Figures) -> Child:
        broker = row.state.leader
        return muted("none") if broker < 0 else link(broker, address("brokers", broker))

    def size(row: Figures) -> Child:
        if row.size_bytes is None:
            return muted(NOTHING)
        return size_text(row.size_bytes), meter(row.size_bytes / (largest or 1))

    def state(row: Figures) -> str:
        return state_of(layout, topic.name, row.state, out)

    def state_cell(row: Figures) -> Child:
        shown: list[Child] = [badge(STATES[state(row)], state(row))]
        if move := layout.moves.get(TopicPartition(topic.name, row.state.index)):
            steps = {"adds": move.adding, "removes": move.removing}
            texts = (f"{verb} {numbers_text(ids)}" for verb, ids in steps.items() if ids)
            shown.append(muted("; ".join(texts)))
        return tag("span", shown, class_="row")

    columns: list[Column[Figures]] = [
        Column("Partition", lambda row: row.state.index, number),
        Column("State", lambda row: list(STATES).index(state(row)), state_cell),
        Column("Leader", lambda row: row.state.leader, leader),
        Column("Replicas", cell=lambda row: ", ".join(map(str, row.state.replicas))),
        Column("In sync", lambda row: len(row.state.isr), _in_sync),
        Column("Start offset", lambda row: row.span and row.span.start, is_number=True),
        Column("End offset", lambda row: row.span and row.span.end, is_number=True),
        Column("Size", lambda row: row.size_bytes, size, is_number=True),
        Column("Writes", lambda row: row.rate, _rate, is_number=True),
    ]
    shown = {
        "Partitions": count_text(total.partition_count),
        "Replication": total.replication,
        "Records at most": total.records.show(count_text),
        "Size of one replica": total.size.show(size_text),
        "Writes": total.rate.show(rate_text),
    }
    return [
        figures(shown),
        is_compacted(visit, topic.name)
        and empty("The topic is compacted, so it may have far fewer records than offsets."),
        measures.gaps(topic.name),
        tag(
            "div",
            table(visit, "partitions", rows, columns, if_empty="It is being created."),
            class_="unbroken",
        ),
    ]


def _in_sync(row: Figures) -> Child:
    in_sync = [str(one) for one in row.state.replicas if one in row.state.isr]
    return ", ".join(in_sync) or muted("none")


def _rate(row: Figures) -> Child:
    return muted(NOTHING) if row.rate is None else rate_text(row.rate)


def _changes(visit: Visit, topic: TopicDescription) -> Child:
    count = len(topic.partitions)
    total = field("Partitions in all", "total", type="number", min=count + 1, required=True)
    moving = notice(
        "warn",
        "Keys move to other partitions while their old records stay, which breaks their order. "
        "Partitions cannot be removed again. ",
        link("See which keys would move.", address("topics", topic.name, "keys")),
    )
    confirm = field("Type the topic's name", "confirm", required=True)
    loss = notice("bad", "All records are deleted for good, with the groups' offsets in them.")
    growth = form(visit, "Add partitions", add_partitions, total, topic=topic.name)
    kept = notice("bad", "All records are deleted for good. Settings and groups stay.")
    clearing = form(visit, "Empty", clear_topic, confirm, topic=topic.name)
    deletion = form(visit, "Delete", delete_topic, confirm, topic=topic.name)
    editors = {
        "Add partitions": (moving, growth),
        "Empty this topic": (kept, clearing),
        "Delete this topic": (loss, deletion),
    }
    return [
        folded(title, tag("div", warning, editor, class_="editor"))
        for title, (warning, editor) in editors.items()
        if editor is not None
    ]


ROUTES = {"topics/{topic}": topic}
