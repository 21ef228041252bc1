"""Finds the groups that have members, and yet do not keep up."""

from pabal._base.display import duration_text
from pabal._health.finding import Finding, named
from pabal._health.lag import Groups, GroupState, Rest, total_lag

__all__ = ["WAITING_SECONDS", "may_be_stuck", "of_progress"]

WAITING_SECONDS = 300.0  # The default of max.poll.interval.ms.
_STUCK_SECONDS = 90.0  # Kafka Connect commits only once a minute.
_BEHIND_SECONDS = 60.0
_SHORTEST_TREND_SECONDS = 20.0


def of_progress(group: GroupState, groups: Groups) -> Finding | None:
    """Return whether a group is stuck, falls behind, or stays far behind.

    A single reading can only tell the last of these.
    """
    rest = groups.rests.get(group.id)
    if not (rest and group.description.members and group.lag and group.lag.records):
        return None
    return _if_stuck(group, rest, groups.time) or _if_behind(group, rest, groups)


def may_be_stuck(group: GroupState, groups: Groups) -> bool:
    """Return whether old records wait for a member that has not been seen to commit lately."""
    if (rest := groups.rests.get(group.id)) is None or group.description.type == "share":
        return False
    still = {
        place
        for place, since in rest.waits.items()
        if not rest.has_moved or groups.time - since >= _SHORTEST_TREND_SECONDS
    }
    lag = total_lag([one for one in group.positions if one.place in still])
    return bool(lag and (lag.seconds or 0) >= _BEHIND_SECONDS)


def _if_stuck(group: GroupState, rest: Rest, now: float) -> Finding | None:
    waits = {one: now - since for one, since in rest.waits.items() if now - since >= _STUCK_SECONDS}
    lag = total_lag([one for one in group.positions if one.place in waits])
    if not lag or group.description.type == "share":  # A queue works on beyond its start offset.
        return None
    places = named([f"{topic}-{partition}" for topic, partition in waits])
    text = (
        f"Group {group.id} is stuck in {places}: it is {lag} behind there, and its offsets have "
        f"not moved for {duration_text(min(waits.values()))}."
    )
    advice = "Look for a consumer that hangs, is slow, fails on a record, or does not commit."
    return Finding("warning", "stuck", text, advice, "group", group.id)


def _if_behind(group: GroupState, rest: Rest, groups: Groups) -> Finding | None:
    # Offsets outlast a subscription. During a rebalance, no partition has a member.
    lag = total_lag([one for one in group.positions if one.members] or group.positions)
    if not lag or not lag.seconds or lag.seconds < _BEHIND_SECONDS:
        return None
    change, period = _trend(group, groups)
    age_at_commit = lag.seconds - (groups.time - rest.since)  # Between commits, all lag grows.
    if change > 0 and period >= _SHORTEST_TREND_SECONDS and age_at_commit >= _BEHIND_SECONDS:
        text = (
            f"Group {group.id} is {lag} behind, {change:,} more than {duration_text(period)} ago."
        )
        advice = "Add consumers, or make them faster."
        return Finding("warning", "growing-lag", text, advice, "group", group.id)
    if change >= 0 and lag.seconds >= WAITING_SECONDS:
        age = duration_text(lag.seconds)
        text = f"Group {group.id} has members, but is {lag} behind; the oldest is {age} old."
        advice = "Unless it is catching up, look for a consumer that is stuck or does not commit."
        return Finding("warning", "old-lag", text, advice, "group", group.id)
    return None


def _trend(group: GroupState, groups: Groups) -> tuple[int, float]:
    """Returns the recent change of the lag, or 0 if it only wavers, and its period in seconds."""
    points = groups.points(group.id, since=groups.time - WAITING_SECONDS)
    counts = [one.records for one in points if one.records is not None]
    if not counts:
        return 0, 0.0
    third = max(len(counts) // 3, 1)
    first, last = counts[:third], counts[-third:]
    is_clear = min(last) > max(first) or max(last) < min(first)
    return counts[-1] - counts[0] if is_clear else 0, groups.time - points[0].time
