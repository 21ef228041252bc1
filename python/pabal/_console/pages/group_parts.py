"""What the pages of groups and topics share: lag as cells and charts, and a group's state."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from math import nan

from pabal._base import real_time
from pabal._console.actions.groups import group_address
from pabal._console.markup.charts import lines, sparkline
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import NOTHING, Tone, badge, duration_text, link, muted, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit
from pabal._console.pages.findings import OLD_SECONDS, finding_list
from pabal._console.readings import subjects
from pabal._console.readings.worker_groups import sink_reading_as, worker_group
from pabal._health.dead_letters import of_waiting
from pabal._health.finding import Finding
from pabal._health.history import LagPoint
from pabal._health.lag import Groups, GroupState, Lag
from pabal._health.reader_findings import of_group
lazy from pabal.connect import ConnectorStatus

__all__ = [
    "age_cell",
    "dead_letters",
    "finder",
    "group_columns",
    "groups_of_topic",
    "incomplete",
    "kind_of",
    "lag_cell",
    "lag_charts",
    "lag_columns",
    "legend",
    "sink_notice",
    "state_badge",
]


_TONES: dict[str, Tone] = {"Stable": "good", "Empty": "plain", "Dead": "plain", "NotReady": "warn"}
_GAP_SECONDS = 90.0  # A longer time without a reading interrupts a line.
_TREND_SECONDS = 300.0
_MOST_SERIES = 6
_UNITS = (("d", 86400), ("h", 3600), ("min", 60))
_TROUBLES = {
    "overtaken": "lost records",
    "retention": "near deletion",
    "queue-full": "full",
    "beyond-end": "beyond the end",
    "no-members": "falls behind",
    "stuck": "stuck",
    "growing-lag": "falls behind",
    "old-lag": "far behind",
}


def kind_of(group: GroupState) -> str:
    """Return ``consumer``, ``queue``, ``streams``, or what else the members of a group are."""
    kind = group.description.type
    if kind == "classic":
        return "classic" if group.protocol_type in ("", "consumer") else group.protocol_type
    return "queue" if kind == "share" else kind


def state_badge(group: GroupState) -> Element:
    """Return the state as Kafka names it."""
    state = group.description.state
    if group.problem or not state:
        return badge("warn", "Unknown")
    return badge(_TONES.get(state, "info"), state)


def lag_cell(lag: Lag | None) -> Child:
    """Return the records of a lag, with signs for what is uncertain; see `legend`."""
    if lag is None:
        return muted(NOTHING)
    bound = not lag.is_exact and tag("span", "≤ ", class_="muted", title="at most")
    has_gap = not lag.is_complete or lag.has_uncommitted
    return tag("span", bound, f"{lag.records:,}", has_gap and muted(" + ?"))


def age_cell(lag: Lag | None) -> Child:
    """Return the age of the oldest unread record."""
    if lag is None or lag.seconds is None:
        return muted(NOTHING)
    bound = not lag.is_age_exact and tag("span", "≥ ", class_="muted", title="at least")
    return tag("span", bound, duration_text(lag.seconds), class_=not lag.records and "muted")


def legend(lags: Iterable[Lag | None]) -> Child:
    """Return what the signs in these lags mean, if they have any."""
    known = [lag for lag in lags if lag]
    sentences = [
        not all(lag.is_exact for lag in known)
        and "≤ is a difference of offsets, which may include markers and removed records.",
        not all(lag.is_age_exact or lag.seconds is None for lag in known)
        and "≥ is the age in the partitions that were looked at.",
        not all(lag.is_complete for lag in known)
        and "+ ? stands for partitions whose lag is unknown.",
        any(lag.has_uncommitted for lag in known)
        and "+ ? stands for partitions with records but without a committed offset.",
    ]
    text = " ".join(one for one in sentences if isinstance(one, str))
    return tag("p", text, class_="muted footnote") if text else None


def incomplete(groups: Groups) -> Child:
    """Return why groups may be missing, if they may, and the age of an old reading."""
    age = real_time.since_1970() - groups.time
    return [
        [notice("warn", f"Some groups may be missing: {why}") for why in groups.unknown[:3]],
        age > OLD_SECONDS and notice("info", f"The groups were read {duration_text(age)} ago."),
    ]


def lag_columns[R](lag: Callable[[R], Lag | None]) -> list[Column[R]]:
    """Return the columns with the lag of a row in records and in time."""

    def records(row: R) -> int | None:
        return None if (known := lag(row)) is None else known.records

    def seconds(row: R) -> float | None:
        return None if (known := lag(row)) is None else known.seconds

    return [
        Column("Lag", records, lambda row: lag_cell(lag(row)), is_number=True),
        Column("Oldest unread", seconds, lambda row: age_cell(lag(row)), is_number=True),
    ]


def finder(visit: Visit, groups: Groups) -> Callable[[GroupState], Finding | None]:
    """Return the function that says what needs attention in a group."""
    settings, disks = visit.peek(subjects.settings).value, visit.peek(subjects.disks).value
    return lambda group: of_group(group, groups, settings, disks)


def dead_letters(visit: Visit, group: str) -> Child:
    """Return the findings about a group's dead letters, with links to them."""
    letters = visit.peek(subjects.dead_letters).value
    waiting = letters.waiting(group) if letters else []
    return finding_list(map(of_waiting, waiting)) if waiting else None


def sink_notice(visit: Visit, group: str) -> Element | None:
    """Return what stands in place of the forms that change a group, if it is a connector's."""

    def statuses_of(workers: str) -> Mapping[str, ConnectorStatus]:
        found = visit.peek(worker_group, workers, None).value
        return found.statuses if found else {}

    layout = visit.peek(subjects.layout).value
    reason = sink_reading_as(group, layout.topics if layout else (), statuses_of)
    return notice("info", f"It cannot be reset here: {reason}.") if reason else None


def group_columns(
    visit: Visit, groups: Groups, topic: str | None = None
) -> list[Column[GroupState]]:
    """Return the columns of a table of groups, with their lag in one topic or in all."""

    def name(group: GroupState) -> Child:
        return link(group.id or muted("(empty id)"), group_address(group.id))

    find, letters = finder(visit, groups), visit.peek(subjects.dead_letters).value

    def troubles(group: GroupState) -> list[Element]:
        badges = [badge("warn", one.text) for one in letters.waiting(group.id)] if letters else []
        if found := find(group):
            tone: Tone = "bad" if found.severity == "problem" else "warn"
            badges.insert(0, badge(tone, _TROUBLES[found.check]))
        return badges

    def state(group: GroupState) -> Child:
        return state_badge(group), [(" ", one) for one in troubles(group)]

    def troubles_first(group: GroupState) -> tuple[bool, str]:
        return not troubles(group), group.description.state

    def members(group: GroupState) -> int | None:
        return None if group.problem else len(group.description.members)

    def trend(group: GroupState) -> Child:
        points = groups.points(group.id, topic, since=groups.time - _TREND_SECONDS)
        return sparkline(_series(points, lambda point: point.records))

    def lag(group: GroupState) -> Lag | None:
        return group.lag if topic is None else group.topics[topic]

    return [
        Column("Group", lambda group: group.id, name),
        Column("State", troubles_first, state),
        *lag_columns(lag),
        Column("Last 5 min", None, trend),
        Column("Members", members, is_number=True),
        Column("Type", kind_of),
    ]


def lag_charts(histories: Mapping[str, Sequence[LagPoint]]) -> Element:
    """Return the lag over time, in records and as the age of the oldest unread one."""
    records = {name: _series(own, lambda point: point.records) for name, own in histories.items()}
    # In one unit, so that the axis has round numbers.
    oldest = max((one.seconds or 0 for own in histories.values() for one in own), default=0)
    unit, length = next(((u, n) for u, n in _UNITS if oldest >= 2 * n), ("s", 1))
    ages = {
        name: [(time, age / length) for time, age in _series(own, lambda point: point.seconds)]
        for name, own in histories.items()
    }

    def age_text(age: float) -> str:
        return f"{round(age, 1):,g} {unit}" if age >= 1 else duration_text(age * length)

    return tag(
        "div",
        lines("Lag in records", records),
        lines("Age of the oldest unread record", ages, text=age_text),
        class_="charts" if len(histories) > 1 else "charts single",
    )


def groups_of_topic(visit: Visit, topic: str) -> Element:
    """Return the panel with the groups that read a topic, and their lag in it."""

    def content() -> Child:
        groups = visit.get(subjects.groups)
        readers = groups.by_topic.get(topic, [])
        lags = {group.id: group.topics[topic] for group in readers}
        largest = sorted(lags, key=lambda name: -(lags[name] or Lag(0)).records)[:_MOST_SERIES]
        histories = {name: groups.points(name, topic) for name in sorted(largest)}
        columns = group_columns(visit, groups, topic)
        return [
            incomplete(groups),
            table(
                visit,
                "groups",
                readers,
                columns,
                if_empty="No group that this user may see reads this topic.",
            ),
            legend(lags.values()),
            lag_charts(histories) if any(histories.values()) else None,
        ]

    return visit.panel("Groups", content)


def _series(
    points: Sequence[LagPoint], value: Callable[[LagPoint], float | None]
) -> list[tuple[float, float]]:
    series: list[tuple[float, float]] = []
    for point in points:
        if series and point.time - series[-1][0] > _GAP_SECONDS:
            series.append((point.time, nan))
        series.append((point.time, nan if (known := value(point)) is None else known))
    return series
