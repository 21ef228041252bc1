"""The list of groups, and one group with its lag, partitions and members."""

from collections.abc import Callable
from dataclasses import replace

from pabal._console.actions.groups import delete_group, reset_group
from pabal._console.markup.charts import meter
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import field, form, may_run
from pabal._console.markup.parts import NOTHING, badge, empty, figures, link, muted, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages import group_parts as parts
from pabal._console.pages.findings import finding_list
from pabal._console.pages.frame import Page
from pabal._console.pages.group_reset import reset_form, reset_page
from pabal._console.readings import subjects
from pabal._health.finding import named
from pabal._health.lag import GroupState, Lag, Position, total_lag
from pabal._protocol.descriptions import GroupMember

__all__ = ["ROUTES"]

_MOST_NAMED = 2
_MOST_NOTES = 3


def all_groups(visit: Visit) -> Page:
    """Return the list of groups, or a page of the group whose id is empty."""
    if tab := visit.query.get("nameless"):
        return (reset_page if tab == "reset" else one_group)(visit, "")

    def content() -> Child:
        groups = visit.get(subjects.groups)
        rows = list(groups.groups.values())
        columns = [*parts.group_columns(visit, groups), Column("Topics", None, _topics)]
        return [
            parts.incomplete(groups),
            table(
                visit,
                "groups",
                rows,
                columns,
                if_empty="There is no group that this user may see.",
                find=lambda group: " ".join((group.id, *group.topics)),
            ),
            parts.legend(group.lag for group in rows),
        ]

    return Page("Groups", [visit.panel("", content)])


def _topics(group: GroupState) -> Child:
    shown: list[Child] = []
    for topic in list(group.topics)[:_MOST_NAMED]:
        shown += [", " if shown else None, link(topic, address("topics", topic))]
    rest = len(group.topics) - _MOST_NAMED
    return [shown or muted(NOTHING), rest > 0 and muted(f" and {rest:,} more")]


def one_group(visit: Visit, group: str) -> Page:
    """Return the page of a group."""
    title = group or "(empty id)"
    groups = visit.peek(subjects.groups).value
    if groups is None or (state := groups.groups.get(group)) is None:
        return Page(title, [visit.panel("", lambda: _absent(visit, group))])
    may_reset, may_delete = (may_run(visit, a, group=group) for a in (reset_group, delete_group))
    may_delete = may_delete and parts.sink_notice(visit, group) is None
    return Page(
        title,
        [
            visit.panel("", lambda: _summary(visit, state)),
            visit.panel("Partitions", lambda: _partitions(visit, state)),
            visit.panel("Members", lambda: _members(visit, state)),
            may_reset and visit.panel("Reset", lambda: reset_form(visit, state), kind="main"),
            may_delete and visit.panel("Delete", lambda: _delete(visit, state), kind="side"),
        ],
        beside=[parts.state_badge(state), _particulars(state)],
    )


def _particulars(group: GroupState) -> Child:
    assignor, broker = group.description.assignor, group.description.coordinator
    return muted(
        f"{parts.kind_of(group)} · ",
        assignor and f"{assignor} assignor · ",
        "coordinator ",
        link(f"broker {broker}", address("brokers", broker)),
    )


def _absent(visit: Visit, group: str) -> Child:
    way_out = link("See all groups.", address("groups"))
    return [
        parts.incomplete(visit.get(subjects.groups)),
        empty(f"There is no group {group}, or this user may not see it. ", way_out),
    ]


def _summary(visit: Visit, group: GroupState) -> Child:
    groups, described = visit.get(subjects.groups), group.description
    found = parts.finder(visit, groups)(group)
    values = {"Lag": parts.lag_cell(group.lag), "Oldest unread": parts.age_cell(group.lag)}
    if described.type == "share":
        for title, figure in _WORK[:2]:
            counts = [figure(one) for one in group.positions if one.committed is not None]
            values[title] = muted(NOTHING) if None in counts else f"{sum(filter(None, counts)):,}"
    values["Members"] = muted(NOTHING) if group.problem else f"{len(described.members):,}"
    return [
        parts.incomplete(replace(groups, unknown=())),
        group.problem and notice("warn", f"The state of this group is unknown: {group.problem}"),
        finding_list([found], with_links=False) if found else None,
        parts.dead_letters(visit, group.id),
        figures(values),
        parts.lag_charts({group.id: groups.points(group.id)}) if group.positions else None,
    ]


_WORK: list[tuple[str, Callable[[Position], int | None]]] = [
    ("In flight", lambda one: one.queue.in_flight if one.queue else None),
    ("Retrying", lambda one: one.queue.retrying if one.queue else None),
    ("Most tries", lambda one: one.queue.tries if one.queue else None),
]


def _partitions(visit: Visit, group: GroupState) -> Child:
    is_queue = group.description.type == "share"

    def committed(one: Position) -> Child:
        if one.committed is None:
            return muted(NOTHING if group.problem else "none yet")
        lost = one.deleted > 1 and (badge("bad", f"{one.deleted:,} below the start"), " ")
        return [lost, f"{one.committed:,}"]

    def topic(one: Position) -> Child:
        return link(one.place.topic, address("topics", one.place.topic))

    def readers(one: Position) -> str | None:
        return named([member.client_id for member in one.members]) or None

    def share_of_lag(one: Position) -> Child:
        return parts.lag_cell(one.lag), meter(one.lag.records / largest if one.lag else 0)

    def lag_of(one: Position) -> Lag | None:
        return one.lag

    largest = max((one.lag.records for one in group.positions if one.lag), default=0) or 1
    lag, age = parts.lag_columns(lag_of)
    columns: list[Column[Position]] = [
        Column("Topic", lambda one: one.place, topic),
        Column("Partition", lambda one: one.place.partition, is_number=True),
        replace(lag, cell=share_of_lag),
        age,
        *(Column(title, figure, is_number=True) for title, figure in _WORK if is_queue),
        Column(
            "Start offset" if is_queue else "Committed", lambda one: one.committed, committed, True
        ),
        Column("Log end", lambda one: one.span.end if one.span else None, is_number=True),
        Column("Read by", readers),
    ]
    notes: dict[str, list[str]] = {}
    for one in group.positions:
        if one.note:
            notes.setdefault(one.note, []).append(f"{one.place.topic}-{one.place.partition}")
    return [
        [notice("warn", f"{named(own)}: {why}") for why, own in list(notes.items())[:_MOST_NOTES]],
        table(
            visit,
            "partitions",
            group.positions,
            columns,
            if_empty="The group has no offsets and reads no partition.",
            find=(lambda one: one.place.topic) if len(group.topics) > _MOST_NAMED else None,
        ),
        parts.legend([group.lag]),
    ]


def _members(visit: Visit, group: GroupState) -> Child:
    positions: dict[tuple[str, int], Position] = {one.place: one for one in group.positions}

    def own(member: GroupMember) -> list[Position]:
        return [positions[place] for place in member.assignment if place in positions]

    def identity(member: GroupMember) -> Child:
        static = member.instance_id is not None and (badge("info", member.instance_id), " ")
        return [static, tag("span", member.id, class_="mono muted")]

    def lag(member: GroupMember) -> Lag | None:
        return total_lag(own(member))

    columns: list[Column[GroupMember]] = [
        Column("Client", lambda member: member.client_id),
        Column("Host", lambda member: member.host),
        Column("Partitions", lambda member: len(member.assignment), is_number=True),
        *parts.lag_columns(lag),
        Column("Id", lambda member: member.id, identity),
    ]
    nobody = "The members are unknown." if group.problem else "The group has no members."
    return table(visit, "members", group.description.members, columns, if_empty=nobody)


def _delete(visit: Visit, group: GroupState) -> Child:
    if group.description.members:
        return empty("A group can be deleted when it has no members.")
    confirm = field("Type the group's name to delete it and its offsets", "confirm", wide=True)
    return form(visit, "Delete group", delete_group, confirm, group=group.id)


ROUTES = {"groups": all_groups, "groups/{group}": one_group, "groups/{group}/reset": reset_page}
