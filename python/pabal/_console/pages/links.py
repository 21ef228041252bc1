"""The links by which the cluster copies topics from others. The brokers ask the sources."""

from pabal._base.display import size_text
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import (
    NOTHING,
    Tone,
    badge,
    count_text,
    duration_text,
    empty,
    facts,
    figures,
    link,
    muted,
    notice,
    time_text,
)
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.frame import Page
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
lazy from pabal.admin._links import Lag, LinkStatus, PartitionLag

__all__ = ["ROUTES"]

_TONES: dict[str, Tone] = {
    "copying": "good",
    **dict.fromkeys(("paused", "retrying", "incomplete"), "warn"),
    **dict.fromkeys(("stopped", "disconnected", "offline"), "bad"),
}
_NO_COPIES = ("failed-over", "sealed")
_MOST_REMARKS = 20


@subject(every=2.0)
def _statuses(reading: Reading) -> dict[str, LinkStatus]:
    found = reading.answering_admin().links(timeout=TIMEOUT)
    return {name: one.status(timeout=TIMEOUT) for name, one in found.items()}


def links(visit: Visit) -> Page:
    """Return the list of links."""
    return Page("Links", [visit.panel("", lambda: _link_table(visit), kind="service")])


def _link_table(visit: Visit) -> Child:
    statuses = visit.get(_statuses).values()
    columns: list[Column[LinkStatus]] = [
        Column(
            "Link", lambda one: one.name, lambda one: link(one.name, address("links", one.name))
        ),
        Column("State", lambda one: one.state, lambda one: _state(one.state)),
        Column("Records behind", lambda one: one.lag.records, _records, is_number=True),
        Column("Time behind", lambda one: one.lag.seconds, _seconds, is_number=True),
        Column("Topics", _topic_count, is_number=True),
        Column("Source", lambda one: one.source.replace(",", ", ")),
    ]
    none = (
        "This cluster copies no topics from another. On pabal's brokers, ",
        (tag("code", "pabal link create"), " starts a copy with the same offsets."),
    )
    return [map(_first_problem, statuses), table(visit, "links", statuses, columns, if_empty=none)]


def _first_problem(status: LinkStatus) -> Child:
    if not status.problems and not status.left_behind:
        return None
    first, *others = *status.problems, *status.left_behind
    tone: Tone = "bad" if status.problems else "warn"
    more = bool(others) and muted(f" (and {len(others):,} more)")
    return notice(tone, link(status.name, address("links", status.name)), ": ", first, more)


def one_link(visit: Visit, name: str) -> Page:
    """Return the page of a link."""
    status = (visit.peek(_statuses).value or {}).get(name)
    return Page(
        name,
        [
            visit.panel("", lambda: _summary(visit, name)),
            visit.panel("Partitions", lambda: _partition_table(visit, status), kind="service")
            if status
            else None,
        ],
        beside=_state(status.state) if status else None,
    )


def _summary(visit: Visit, name: str) -> Child:
    status = visit.get(_statuses).get(name)
    if status is None:
        return empty(f"This cluster has no link {name}.")
    size = size_text(status.lag.bytes)
    counts = {
        "Records behind": _records(status),
        "Time behind": _seconds(status),
        "Bytes behind": _bounded(
            status.state, status.lag, f"≈ {size}" if status.lag.records else size
        ),
        "Topics": count_text(_topic_count(status)),
        "Partitions": count_text(len(status.partitions)),
    }
    settings: dict[str, Child] = {
        "Source": status.source.replace(",", ", "),
        "Topics to copy": tag("code", status.topics),
        "Groups to copy": tag("code", status.groups) if status.groups else muted("none"),
    }
    if not status.lag.is_exact and status.lag.as_of:
        settings["Lag as of"] = time_text(status.lag.as_of.timestamp())
    return [
        _remarks("bad", status.problems, name),
        _remarks("warn", status.left_behind, name),
        figures(counts),
        facts(settings),
        _remarks("info", status.further_notes, name),
    ]


def _remarks(tone: Tone, texts: tuple[str, ...], name: str) -> Child:
    more = len(texts) - _MOST_REMARKS
    command = tag("code", f"pabal link describe {name}")
    return [
        [notice(tone, text) for text in texts[:_MOST_REMARKS]],
        more > 0 and empty(f"There are {more:,} more, which ", command, " prints."),
    ]


def _partition_table(visit: Visit, status: LinkStatus) -> Child:
    columns: list[Column[PartitionLag]] = [
        Column(
            "Partition",
            lambda one: (one.topic, one.partition),
            lambda one: link(f"{one.topic}-{one.partition}", address("topics", one.topic)),
        ),
        Column("State", _partition_state, lambda one: _state(_partition_state(one))),
        Column("Records behind", lambda one: one.lag.records, _records, is_number=True),
        Column("Time behind", lambda one: one.lag.seconds, _seconds, is_number=True),
        Column("End here", lambda one: one.end, is_number=True),
        Column("End at the source", lambda one: one.source_end, is_number=True),
    ]
    return table(
        visit,
        "partitions",
        status.partitions,
        columns,
        if_empty="No topic has been copied yet.",
        find=lambda one: f"{one.topic}-{one.partition} {_partition_state(one)}",
        find_from=10,
    )


def _partition_state(one: PartitionLag) -> str:
    return "retrying" if one.state == "copying" and one.problem else one.state


def _state(state: str) -> Child:
    return badge(_TONES.get(state, "plain"), state.replace("-", " "))


def _topic_count(status: LinkStatus) -> int:
    return len({one.topic for one in status.partitions})


def _records(one: LinkStatus | PartitionLag) -> Child:
    return _bounded(one.state, one.lag, count_text(one.lag.records))


def _seconds(one: LinkStatus | PartitionLag) -> Child:
    return _bounded(one.state, one.lag, duration_text(one.lag.seconds))


def _bounded(state: str, lag: Lag, text: str) -> Child:
    """A source that does not answer may have any number of records more."""
    if state in _NO_COPIES:
        return muted(NOTHING)
    if lag.is_exact:
        return text
    return f"at least {text}" if lag.records else muted("unknown")


ROUTES = {"links": links, "links/{name}": one_link}
