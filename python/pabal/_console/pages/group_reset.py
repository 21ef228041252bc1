"""The reset of a group: first what it would read again or skip, then the button that does it."""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from pabal._base.arguments import whole
from pabal._base.plurals import counted
from pabal._console.actions.groups import group_address, plan_text, reset_group
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import choice, field, form, has_right, may_run, query_form
from pabal._console.markup.parts import NOTHING, empty, figures, link, muted, notice, time_text
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit
from pabal._console.pages import group_parts as parts
from pabal._console.pages.frame import Page
from pabal._console.readings import subjects
from pabal._console.readings.rights import Right
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
from pabal._health.lag import GroupState, Lag
from pabal._protocol.partitions import TopicPartition
from pabal.admin._reset import parse_place

__all__ = ["reset_form", "reset_page"]

_MOST_IN_PYTHON = 100  # Partitions.
_PLACES = (
    "Write earliest, latest, an offset, +N or -N records, a time like 2026-11-21 10:00, or 1h "
    "for an hour ago. A place outside the log becomes its start or its end."
)


class _Move(NamedTuple):
    place: TopicPartition
    before: int | None
    after: int
    skipped: int | None  # Offsets; negative if they are read again. None without `before`.
    unread: int  # The offsets from `after` on.


class _Plan(NamedTuple):
    target: str  # A time is spelled out with its zone, so that it can be typed again.
    moves: tuple[_Move, ...]


@subject(every=None)
def _preview(reading: Reading, group: str, topics: tuple[str, ...], to: str, _turn: str) -> _Plan:
    """It is read once, so that it cannot change between the viewer's look and click."""
    admin, place = reading.answering_admin(), parse_place(to.strip())
    before = admin.list_group_offsets(group, timeout=TIMEOUT)
    if isinstance(place, int):
        whole(place, "an offset")  # The error of the call would name its argument.
    elif isinstance(place, timedelta):
        since = subjects.cluster_time(reading.source) - place.total_seconds()
        place = datetime.fromtimestamp(max(since, 0), UTC)
    after = admin.reset_group_offsets(group, *topics, to=place, dry_run=True, timeout=TIMEOUT)
    starts = admin.list_offsets(after, "earliest", timeout=TIMEOUT)
    ends = admin.list_offsets(after, "latest", timeout=TIMEOUT)

    def move(at: TopicPartition) -> _Move:
        old, new, start, end = before.get(at), after[at], starts[at] or 0, ends[at] or 0
        skipped = None if old is None else new - min(max(old, start), end)
        return _Move(at, old, new, skipped, end - new)

    if isinstance(place, datetime):
        to = time_text(place.timestamp(), "%Y-%m-%d %H:%M:%S%:z")
    return _Plan(to, tuple(map(move, sorted(after))))


def reset_form(visit: Visit, group: GroupState) -> Child:
    """Return the form that leads to a preview."""
    if (refusal := parts.sink_notice(visit, group.id)) is not None:
        return refusal
    if not group.topics:
        return empty("The group has no offsets to reset.")
    topics = {topic: topic for topic in group.topics}
    if len(topics) > 1:
        topics = {"": "All its topics", **topics}
    # Another number makes another preview of the same place.
    turn = visit.query.get("turn", "")
    following = int(turn[:9]) + 1 if turn.isdecimal() else 1
    return [
        query_form(
            "Preview",
            group_address(group.id, "reset", turn=following),
            field("Move to", "to", visit.query.get("to", "earliest"), required=True),
            choice("Topic", "topic", topics, visit.query.get("topic", "")),
        ),
        tag("p", _PLACES, class_="muted footnote"),
    ]


def reset_page(visit: Visit, group: str) -> Page:
    """Return the preview of a reset."""

    def state() -> GroupState:
        # Asking for the offsets of an unknown group could create __consumer_offsets.
        if found := visit.get(subjects.groups).groups.get(group):
            return found
        raise ValueError(f"there is no group {group}, or this user may not see it")

    groups = visit.peek(subjects.groups).value
    is_asked = groups is not None and group in groups.groups and "to" in visit.query
    is_asked = is_asked and parts.sink_notice(visit, group) is None
    return Page(
        f"Reset {group}",
        [
            visit.panel("", lambda: reset_form(visit, state())),
            is_asked and visit.panel("Preview", lambda: _planned(visit, state())),
        ],
        beside=link("Back to the group", group_address(group)),
    )


def _planned(visit: Visit, group: GroupState) -> Child:
    topic, to, turn = (visit.query.get(name, "") for name in ("topic", "to", "turn"))
    topics = (topic,) if topic else tuple(group.topics)
    target, moves = visit.get(_preview, group.id, topics, to, turn)
    shifts = [move.skipped or 0 for move in moves]
    totals = {
        "Moves to": target,
        "Read again": _at_most(-shift for shift in shifts),
        "Skipped": _at_most(shifts),
        "Partitions that move": f"{sum(m.before != m.after for m in moves):,} of {len(moves):,}",
    }
    columns: list[Column[_Move]] = [
        Column("Topic", lambda move: move.place, lambda move: move.place.topic),
        Column("Partition", lambda move: move.place.partition, is_number=True),
        Column("Now", lambda move: move.before, is_number=True),
        Column("After the reset", lambda move: move.after, is_number=True),
        Column("Effect", lambda move: move.skipped, _effect),
    ]
    is_queue = group.description.type == "share"
    return [
        figures(totals),
        table(visit, "partitions", moves, columns, if_empty="No partition would change."),
        parts.legend([Lag(0, is_exact=not any(shifts))]),
        any(move.before is None for move in moves)
        and notice("info", "Partitions without an offset get their first; the sums lack them."),
        is_queue and notice("info", "A queue also forgets its finished jobs from there on."),
        _button(visit, group, moves) if moves else None,
    ]


def _at_most(counts: Iterable[int]) -> Child:
    total = sum(max(count, 0) for count in counts)
    return parts.lag_cell(Lag(total, is_exact=not total))


def _effect(move: _Move) -> Child:
    if move.skipped is None:
        return f"first offset; ≤ {move.unread:,} to read" if move.unread else "first offset"
    if not move.skipped:
        return muted(NOTHING)
    return f"skips ≤ {move.skipped:,}" if move.skipped > 0 else f"reads ≤ {-move.skipped:,} again"


def _button(visit: Visit, group: GroupState, moves: tuple[_Move, ...]) -> Child:
    if not reset_group.is_allowed(visit.source):
        return muted("This console is read-only.")
    reading = Right("read", "topics", tuple(sorted({move.place.topic for move in moves})))
    if not (may_run(visit, reset_group, group=group.id) and has_right(visit, reading)):
        return muted("A reset needs the right to read the group and its topics.")
    if members := group.description.members:
        count = counted(len(members), "member")
        return notice("warn", f"The group has {count}. Stop them, then preview again.")
    plan = plan_text((move.place, move.before, move.after) for move in moves)
    offsets = {tuple(move.place): move.after for move in moves}
    shown = {"offsets": offsets} if len(offsets) <= _MOST_IN_PYTHON else {}
    python = reset_group.python({"group": group.id, **shown}, visit.source)
    reset = form(
        visit, "Reset to these offsets", reset_group, python=python, group=group.id, plan=plan
    )
    return tag("div", reset, data_preview=True)  # After a change of the fields, it previews again.
