"""Streams programs: their instances and lag from their groups, and their stores."""

from collections.abc import Mapping

from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import (
    Tone,
    badge,
    count_text,
    empty,
    facts,
    figures,
    link,
    muted,
    notice,
)
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.findings import finding_list
from pabal._console.pages.frame import Page
from pabal._console.pages.group_parts import (
    age_cell,
    dead_letters,
    incomplete,
    lag_cell,
    lag_columns,
    legend,
)
from pabal._console.pages.topic_parts import footnote
from pabal._console.readings import programs, subjects
from pabal._health.programs import of_failure
lazy from pabal._health.lag import GroupState, Lag
lazy from pabal._protocol.descriptions import GroupMember
lazy from pabal.streams._building.changes import StoreDescription

__all__ = ["ROUTES"]

_TONES: dict[str, Tone] = {"running": "good", "rebalancing": "warn", "failed": "bad"}


def streams(visit: Visit) -> Page:
    """Return the list of programs."""
    return Page("Streams", [visit.panel("", lambda: _list(visit))])


def _list(visit: Visit) -> Child:
    found, everything = visit.get(programs.found_programs), visit.get(subjects.groups)
    groups = everything.groups
    of_java = {name for name, group in groups.items() if group.description.type == "streams"}

    def lag(name: str) -> Lag | None:
        return groups[name].lag if name in groups else None

    columns: list[Column[str]] = [
        Column("Program", lambda name: name, lambda name: link(name, address("streams", name))),
        Column(
            "State",
            lambda name: _state(groups.get(name), has_failed=name in found.failures),
            lambda name: _badge(groups.get(name), has_failed=name in found.failures),
        ),
        Column("Instances", lambda name: _instance_count(groups.get(name)), is_number=True),
        *lag_columns(lag),
    ]
    none = (
        "No Streams program has topics on this cluster that the console's user may see. ",
        (tag("code", "pabal streams run FILE.py:NAME"), " starts one."),
    )
    return [
        incomplete(everything),
        [
            notice("warn", f"The state of {name} is unknown: {groups[name].problem}")
            for name in sorted(found.ids & groups.keys())
            if groups[name].problem
        ],
        [
            notice("bad", of_failure(name, error, everything).text)
            for name, error in found.failures.items()
        ],
        [notice("warn", f"{name} may be a program: {why}") for name, why in found.unread.items()],
        table(
            visit,
            "programs",
            sorted(found.ids | of_java),
            columns,
            if_empty=none,
            find=str,
            find_from=10,
        ),
        legend(map(lag, found.ids | of_java)),
    ]


def program(visit: Visit, name: str) -> Page:
    """Return the page of a program."""
    found, everything = visit.peek(programs.found_programs).value, visit.peek(subjects.groups).value
    group = everything.groups.get(name) if everything else None
    has_topic = found is not None and name in found.ids
    if not has_topic and not (group and group.description.type == "streams"):
        return Page(name, [visit.panel("", lambda: _missing(visit, name))])
    error = found.failures.get(name) if found else None
    failure = error is not None and finding_list(
        [of_failure(name, error, everything)], with_links=False
    )
    panels = [
        visit.panel("", lambda: [failure, dead_letters(visit, name), _summary(visit, name)]),
        visit.panel("Instances", lambda: _instances(visit, group))
        if group and not group.problem
        else None,
        visit.panel("State", lambda: _stores(visit, name), kind="service") if has_topic else None,
    ]
    beside = _badge(group, has_failed=error is not None) if everything else None
    return Page(name, panels, beside=beside)


def _missing(visit: Visit, name: str) -> Child:
    why = visit.get(programs.found_programs).unread.get(name)
    visit.get(subjects.groups)
    return notice("bad", why) if why else empty(f"There is no program {name}.")


def _summary(visit: Visit, name: str) -> Child:
    group = visit.get(subjects.groups).groups.get(name)
    if group is None:
        return empty(
            f"There is no group {name} that the console's user may describe, so the program's "
            "instances and lag are unknown."
        )
    if group.problem:
        return notice("warn", f"Its instances and lag are unknown: {group.problem}")
    columns: list[Column[str]] = [
        Column("Topic", lambda topic: topic, lambda topic: link(topic, address("topics", topic))),
        *lag_columns(group.topics.get),
    ]
    counts: dict[str, Child] = {
        "Instances": count_text(_instance_count(group)),
        "Lag": lag_cell(group.lag),
        "Oldest unread": age_cell(group.lag),
    }
    return [
        figures(counts),
        table(visit, "inputs", group.topics, columns, if_empty="It has not read a topic yet."),
        legend(group.topics.values()),
        footnote(
            ("Its ", link("group", address("groups", name)), " has the lag of each partition. "),
            ("The cluster does not store the plan, which ", tag("code", "pabal streams plan")),
            " prints from the program's file.",
        ),
    ]


def _instances(visit: Visit, group: GroupState) -> Child:
    columns: list[Column[GroupMember]] = [
        Column("Member", lambda member: member.id),
        Column("Host", lambda member: member.host),
        Column("Partitions", lambda member: len(member.assignment), is_number=True),
    ]
    members = group.description.members
    return table(visit, "instances", members, columns, if_empty="No instance is running.")


def _stores(visit: Visit, name: str) -> Child:
    stored = visit.get(programs.program, name)
    columns: list[Column[StoreDescription]] = [
        Column("Store", lambda store: store.name),
        Column("Definition", cell=lambda store: tag("code", str(store.definition))),
        Column("Fields", cell=lambda store: _fields(store.fields)),
    ]
    topics = (link(topic, address("topics", topic)) for topic in stored.topics)
    about: dict[str, Child] = {}
    if stored.topics:
        about["Internal topics"] = tag("div", topics, class_="names")
    if stored.urls:
        about["Query addresses"] = tag(
            "div", (tag("code", str(one)) for one in stored.urls), class_="names"
        )
    return [
        table(visit, "stores", stored.stores, columns, if_empty="The program has no stores."),
        facts(about),
        footnote(
            "This includes earlier versions and killed instances. ",
            tag("code", f"pabal streams describe {name}"),
            " asks the running ones for their tasks, errors and dropped records.",
        ),
    ]


def _fields(fields: Mapping[str, str]) -> Child:
    return [tag("div", tag("code", name, " = ", muted(str(fields[name])))) for name in fields]


def _instance_count(group: GroupState | None) -> int | None:
    return None if group is None or group.problem else len(group.description.members)


def _state(group: GroupState | None, *, has_failed: bool) -> str:
    if has_failed and not _instance_count(group):
        return "failed"
    if group is None or group.problem:
        return "unknown"
    if not group.description.members:
        return "stopped"
    return "running" if group.description.state == "Stable" else "rebalancing"


def _badge(group: GroupState | None, *, has_failed: bool) -> Child:
    state = _state(group, has_failed=has_failed)
    return badge(_TONES.get(state, "plain"), state)


ROUTES = {"streams": streams, "streams/{name}": program}
