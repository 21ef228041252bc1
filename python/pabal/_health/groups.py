"""Reads all groups with their members and their lag."""

from collections.abc import Callable, Hashable, Mapping
from dataclasses import replace

from pabal._base import real_time
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.counting import ageless, count_records
from pabal._client.requests.group_offsets import GroupOffsets
from pabal._client.requests.groups import OFFSETS_TOPIC
from pabal._health.history import Figures
from pabal._health.lag import Groups, GroupState, Lag, Position, Rest
from pabal._health.layout import Layout, monitor
from pabal._protocol.descriptions import GroupDescription, GroupListing
from pabal.errors import KafkaError
lazy from pabal.admin._admin import Admin

__all__ = ["read_groups"]

_MOST_TOPICS_WITH_HISTORY = 10


def read_groups(
    admin: Admin,
    layout: Layout,
    timeout: float,
    previous: Groups | None = None,
    *,
    clock: Callable[[], float] = real_time.since_1970,
) -> Groups:
    """Ask the coordinators and the leaders, and wait ``timeout`` seconds for one that is silent.

    The ``previous`` reading contributes its history, and the records that it has counted. Ages are
    by ``clock``, which returns the cluster's seconds since 1970.

    Examples
    --------
    >>> from pabal._health.layout import read_layout
    >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
    2
    >>> admin.alter_group_offsets("kitchen", {("orders", 0): 1})
    >>> print(read_groups(admin, read_layout(admin, 5), 5).groups["kitchen"].lag)
    1 record
    """
    previous = previous or Groups({}, (), 0.0)
    client = monitor(admin, timeout)
    lists = requests.groups.list_by_broker(client, layout.running)
    listed = {one.id: one for own in lists.found.values() for one in own}
    coordinators = {one.id: broker for broker, own in lists.found.items() for one in own}
    unknown = [str(error) for error in lists.errors.values()]
    if (own := layout.topics.get(OFFSETS_TOPIC)) and any(p.leader < 0 for p in own.partitions):
        unknown.append(f"a partition of {OFFSETS_TOPIC} has no leader")
    described, undescribed = _descriptions(client, listed, coordinators)
    stored, unfetched = _offsets(client, layout, listed, coordinators)
    unread = requests.lag.Unread(client, described, stored, layout.topics, layout.leaders)
    time, now, marks = real_time.since_1970(), clock(), unread.ranges()
    tallies = count_records(client, layout.leaders, marks, previous.tallies, now)

    groups, rests = {}, dict(previous.rests)
    for_queues = client.within()  # No request has the work of several groups, so time is limited.
    for group in described:
        name, positions = group.id, unread.positions(group, tallies, now)
        if group.type == "share":
            positions = unread.with_work(for_queues, group, positions)
        problem = str(unfetched.get(name) or undescribed.get(name) or "")
        groups[name] = GroupState(group, listed[name].protocol_type, tuple(positions), problem)
        if name in stored:
            rests[name] = _rest(groups[name], stored[name], rests.get(name), time)
    # A group does not vanish while its coordinator is away.
    for name, old in previous.groups.items() if unknown else ():
        if name not in groups and old.description.coordinator not in lists.found:
            blank = [Position(one.place, one.committed, None, None) for one in old.positions]
            groups[name] = replace(old, positions=tuple(blank), problem=unknown[0])

    groups = dict(sorted(groups.items()))
    lags: dict[Hashable, Figures] = {name: _point(one.lag) for name, one in groups.items()}
    for name, state in groups.items():
        if 1 < len(state.topics) <= _MOST_TOPICS_WITH_HISTORY:
            lags |= {(name, topic): _point(lag) for topic, lag in state.topics.items()}
    history = previous.history.after(time, lags)
    silent = {broker: str(error) for broker, error in sorted((client.silent or {}).items())}
    left = ageless(marks, tallies)
    rests = {name: rests[name] for name in groups if name in rests}
    return Groups(groups, tuple(unknown), time, silent, left, rests, history, tallies)


def _point(lag: Lag | None) -> Figures:
    return (lag.records, lag.seconds) if lag and lag.is_complete else (None, None)


def _descriptions(
    client: Client, listed: Mapping[str, GroupListing], coordinators: Mapping[str, int]
) -> tuple[list[GroupDescription], dict[str, KafkaError]]:
    """Each group, and the errors of those whose members are unknown."""
    types = {name: one.type or "classic" for name, one in listed.items()}
    active = {name: types[name] for name, one in listed.items() if one.state != "Empty"}
    results = requests.groups.describe_each(client, active, coordinators)

    def described(name: str) -> GroupDescription:
        if group := results.found.get(name):
            members = sorted(group.members, key=lambda one: (one.client_id, one.id))
            return replace(group, members=tuple(members))
        return GroupDescription(
            name, types[name], listed[name].state, "", coordinators[name], -1, ()
        )

    return list(map(described, listed)), results.errors


def _offsets(
    client: Client,
    layout: Layout,
    listed: Mapping[str, GroupListing],
    coordinators: Mapping[str, int],
) -> tuple[dict[str, GroupOffsets], dict[str, KafkaError]]:
    queues = [name for name, one in listed.items() if one.type == "share"]
    others = [name for name, one in listed.items() if one.type != "share"]
    names = {topic.id: name for name, topic in layout.topics.items()}
    starts = requests.group_offsets.starts_of_each(client, queues, coordinators)
    commits = requests.group_offsets.committed_of_each(client, others, coordinators, names)
    return starts.found | commits.found, starts.errors | commits.errors


def _rest(state: GroupState, stands: GroupOffsets, old: Rest | None, now: float) -> Rest:
    offsets = {place: one.offset for place, one in stands.items()}
    records, _ = _point(state.lag)
    waits = {
        one.place: now for one in state.positions if one.members and one.lag and one.lag.records
    }
    if old is not None:
        unmoved = (one for one in waits if old.offsets.get(one) == offsets.get(one))
        waits |= {one: old.waits.get(one, now) for one in unmoved}
    if old is None or old.offsets != offsets:
        return Rest(now, old is not None, records, offsets, waits)
    return old._replace(records=records if old.records is None else old.records, waits=waits)
