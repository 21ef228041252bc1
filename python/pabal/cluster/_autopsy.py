"""A report of a cluster's state for a failed test: brokers, topics, groups, requests and logs."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Literal, NamedTuple

from pabal._base.display import readable
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic, time_until
from pabal._client import requests as _requests
from pabal._client.consuming.consumer import read_visible
from pabal.cluster._cluster import Cluster, parts_of
from pabal.cluster._faults.requests import Request, Requests, read_requests
from pabal.cluster._faults.target import OWN_CLIENT_ID
from pabal.errors import PabalError
lazy from pabal._protocol.descriptions import GroupListing
lazy from pabal._protocol.records import Record
lazy from pabal.cluster._broker import Broker
lazy from pabal.cluster.timeline import Timeline

__all__ = ["Start", "autopsy", "used_topics"]

_LONGEST_REQUEST = 2.0  # Seconds.
_LONGEST_REPORT = 5.0
_TOPICS_SHOWN = 10
_PARTITIONS_SHOWN = 12
_GROUPS_SHOWN = 10
_LOG_LINES_SHOWN = 15
_REQUESTS_SHOWN = 20
_HITS_SHOWN = 5
_REACTIONS_SHOWN = 8  # Requests after one that a fault has hit.
_MOST_COUNTED = 10_000  # Offsets of a topic up to which its records are counted.
_ROUTINE = (
    "ApiVersions",
    "Metadata",
    "Fetch",
    "ShareFetch",
    "Heartbeat",
    "ConsumerGroupHeartbeat",
    "ShareGroupHeartbeat",
)
_RECORDS_SHOWN = 3  # The last ones of each partition.
_DATA_SHOWN = 100  # Characters of a key or value.


class Start(NamedTuple):
    """Where a test begins in the logs of a cluster that other tests have used."""

    first_fact: int
    last_lines: dict[int, list[str]]  # By broker.

    @classmethod
    def now(cls, cluster: Cluster) -> Start:
        """The present ends of the logs."""
        file = parts_of(cluster).fault_table.file
        # Brokers note a handle's use of a topic once for each version of their table.
        file.remove(file.add("", "the start of a test", [{}]))
        lines = {broker.id: broker.log_tail(_LOG_LINES_SHOWN) for broker in cluster.brokers}
        return cls(file.facts_end(), lines)


def autopsy(cluster: Cluster, own: Collection[str] = (), *, since: Start | None = None) -> str:
    """Describe the state of ``cluster``, to explain why a test failed.

    Asks the brokers for five seconds at most. Their errors become part of the text.

    Parameters
    ----------
    cluster : Cluster
        Running or not.
    own : collection of str
        The topics to show; the others are only counted. All are shown by default.
    since : Start, optional
        Show only the topics and groups that were used since then, and only later log lines.

    Examples
    --------
    >>> orders = cluster.create_topic("orders", partitions=2)
    >>> sent = producer.send("orders", b"tea", key=b"ann", partition=1).result()
    >>> print(autopsy(cluster).split("\\n\\n")[1])
    topic orders: 2 partitions, 1 record
      partition 0: no records were ever written
      partition 1: offsets 0 to 0
        0: key=b'ann' value=b'tea'
    """
    deadline, file = monotonic() + _LONGEST_REPORT, parts_of(cluster).fault_table.file
    requests, _ = read_requests(file, file.log_start())
    parts = ["\n".join(_brokers(cluster))]
    if cluster.is_closed:
        return "\n\n".join(filter(None, [*parts, _faults(cluster), _last_requests(requests)]))
    if (timeline := parts_of(cluster).timeline) is not None:
        parts.append(_timeline(timeline))
    if all(broker.is_running for broker in cluster.brokers):
        topics = used_topics(cluster, requests, since) if since else sorted(own) or None
        try:
            parts.extend(_topics(cluster, topics, deadline))
            parts.extend(_groups(cluster, requests, topics if since else None, deadline))
        except Exception as error:  # noqa: BLE001 - must not hide the test's failure
            parts.append(f"(the report is incomplete, a broker did not answer: {error})")
    parts += [_faults(cluster), _last_requests(requests)]
    parts.extend(_log(broker, since) for broker in cluster.brokers)
    return "\n\n".join(part for part in parts if part)


def _time_left(deadline: float) -> float:
    """The time-out of the next request."""
    if not (left := time_until(deadline)):
        raise TimeoutError(f"a report takes at most {_LONGEST_REPORT:g} s")
    return min(left, _LONGEST_REQUEST)


def used_topics(cluster: Cluster, requests: Requests, since: Start) -> list[str]:
    """The topics of a test, without those that the clients of earlier tests still fetch."""
    parts = parts_of(cluster)
    names = [topic for sent in requests if not _is_routine(sent) for topic in sent.topics]
    names += [fact.name for fact in parts.clients.of_handles(since.first_fact)]
    names += sorted(parts.created_topics)
    names += [topic for sent in requests if sent.name == "Metadata" for topic in sent.topics]
    return list(dict.fromkeys(names))


def _brokers(cluster: Cluster) -> Iterator[str]:
    if cluster.is_closed:
        yield "the cluster is closed"
        return
    for broker in cluster.brokers:
        state = "running" if broker.is_running else "NOT RUNNING"
        if broker.is_paused:
            state += ", but PAUSED"
        if end := broker._unasked_end():
            state += f", {end.summary}"
        yield f"broker {broker.id} {broker.address}: {state}"


def _timeline(timeline: Timeline) -> str:
    try:
        return f"timeline: {timeline}"
    except Exception as error:  # noqa: BLE001 - must not hide the test's failure
        return f"(the timeline cannot be read: {error})"


def _topics(cluster: Cluster, own: list[str] | None, deadline: float) -> Iterator[str]:
    admin = parts_of(cluster).admin()
    names = admin.within(_time_left(deadline)).topic_ids()
    shown = sorted(names) if own is None else [name for name in own if name in names]
    for name in shown[:_TOPICS_SHOWN]:
        starts = _requests.offsets.of_topic(admin.within(_time_left(deadline)), name, -2)
        ends = _requests.offsets.of_topic(admin.within(_time_left(deadline)), name, -1)
        size = _size(cluster, name, sum(ends[index] - starts[index] for index in ends), deadline)
        lines = [f"topic {name}: {counted(len(ends), 'partition')}, {size}"]
        partitions = sorted(ends)[:_PARTITIONS_SHOWN]
        records, failure = _last_records(
            cluster, name, {index: (starts[index], ends[index]) for index in partitions}, deadline
        )
        for index in partitions:
            lines.append(f"  partition {index}: {_extent(starts[index], ends[index])}")
            lines += [f"    {_shown(record)}" for record in records if record.partition == index]
        if failure:
            lines.append(f"  (not all records could be read: {failure})")
        if len(ends) > _PARTITIONS_SHOWN:
            lines.append(f"  and {counted(len(ends) - _PARTITIONS_SHOWN, 'more partition')}")
        yield "\n".join(lines)
    hidden = len(names) - min(len(shown), _TOPICS_SHOWN)
    if hidden:
        yield f"and {counted(hidden, 'other topic')}"


def _size(cluster: Cluster, topic: str, offsets: int, deadline: float) -> str:
    """The number of records. Transaction markers and compacted records take up offsets, too."""

    def count(isolation: Literal["read_committed", "read_uncommitted"]) -> int:
        with cluster.consumer(topic, client_id=OWN_CLIENT_ID, isolation_level=isolation) as reader:
            records = read_visible(reader, timeout=_time_left(deadline))
            return sum(1 for _ in records if _time_left(deadline))

    if not offsets:
        return "0 records"
    if offsets <= _MOST_COUNTED:
        with suppress(PabalError, TimeoutError):
            written, committed = count("read_uncommitted"), count("read_committed")
            hidden = f", of which read_committed sees {committed}" if committed < written else ""
            return counted(written, "record") + hidden
    return counted(offsets, "offset")


def _last_records(
    cluster: Cluster, topic: str, extents: Mapping[int, tuple[int, int]], deadline: float
) -> tuple[list[Record], str]:
    """The last records of each partition, and the reason if some of them cannot be read."""
    ranges = {
        (topic, index): range(max(start, end - _RECORDS_SHOWN), end)
        for index, (start, end) in extents.items()
        if start < end
    }
    found: list[Record] = []
    try:
        if ranges:
            with cluster.consumer(
                client_id=OWN_CLIENT_ID, isolation_level="read_uncommitted"
            ) as consumer:
                found.extend(consumer.read(ranges, timeout=_time_left(deadline)))
    except (PabalError, TimeoutError) as error:
        return found, str(error)
    return found, ""


def _shown(record: Record) -> str:
    headers = f" headers={_cut(record.headers)}" if record.headers else ""
    return f"{record.offset}: key={_cut(record.key)} value={_cut(record.value)}{headers}"


def _cut(data: object) -> str:
    text = readable(data)
    return text if len(text) <= _DATA_SHOWN else f"{text[:_DATA_SHOWN]}…"


def _extent(start: int, end: int) -> str:
    if end == 0:
        return "no records were ever written"
    if start == end:
        return f"empty; records before offset {start} were deleted"
    return f"offsets {start} to {end - 1}"


def _groups(
    cluster: Cluster, requests: Requests, topics: list[str] | None, deadline: float
) -> Iterator[str]:
    """All groups; with ``topics``, those that have acted, or have members that read one of them."""
    parts = parts_of(cluster)
    listed = _requests.groups.list_all(parts.admin().within(_time_left(deadline)))
    by_id = {group.id: group for group in listed}
    acting = {group for sent in requests if not _is_routine(sent) for group in sent.groups}
    shown = [group.id for group in listed if topics is None or group.id in acting]
    if topics:
        others = (group.id for group in listed if group.state != "Empty" and group.id not in acting)
        subscription = parts.clients.subscription
        shown += [name for name in others if subscription(name, (), topics.copy) & set(topics)]
    for name in shown[:_GROUPS_SHOWN]:
        summary = cluster.group(name).summary(timeout=_time_left(deadline))
        yield summary + _initial_delay(cluster, by_id[name], requests, deadline)
    if hidden := len(listed) - min(len(shown), _GROUPS_SHOWN):
        yield f"and {counted(hidden, 'more group')}"


def _initial_delay(
    cluster: Cluster, group: GroupListing, requests: Requests, deadline: float
) -> str:
    """A line on the brokers' delay, for a group whose members have joined but got no partitions."""
    sent = {one.name for one in requests if group.id in one.groups}
    has_only_joined = "JoinGroup" in sent and "SyncGroup" not in sent
    if group.type == "streams" and group.state == "Assigning":
        setting = "group.streams.initial.rebalance.delay.ms"
    elif has_only_joined or (group.state == "PreparingRebalance" and "SyncGroup" not in sent):
        setting = "group.initial.rebalance.delay.ms"
    else:
        return ""
    admin, broker = parts_of(cluster).admin().within(_time_left(deadline)), cluster.brokers[0].id
    delay = _requests.configs.values(admin, "broker", [str(broker)], [setting]).one()[setting]
    if not int(delay):
        return ""
    return (
        f"\n  a new group waits {int(delay) / 1000:g} s before it assigns partitions: poll for "
        f"longer, or set {setting}=0 in pabal_config"
    )


def _faults(cluster: Cluster) -> str:
    lines = [f"  {fault}" for fault in list(parts_of(cluster).fault_table.recent)]
    return "\n".join(["faults:", *lines]) if lines else ""


def _is_routine(request: Request) -> bool:
    is_healthy = request.outcome in ("ok", "asked to repeat")
    return request.name in _ROUTINE and not request.fault and is_healthy


def _last_requests(requests: Requests) -> str:
    """The last requests that say something, and those from the first and last faults on."""
    telling = [one for one in requests if not _is_routine(one)]
    if not telling:
        return ""
    places = range(len(telling))
    hits = [at for at in places[:-_REQUESTS_SHOWN] if telling[at].fault]
    reactions = (places[at : at + 1 + _REACTIONS_SHOWN] for at in hits[:1] + hits[-_HITS_SHOWN:])
    shown = sorted(set(places[-_REQUESTS_SHOWN:]).union(*reactions))
    columns, *rows = repr(Requests(telling[at] for at in shown)).splitlines()
    lines = [f"{len(shown)} of {counted(len(requests), 'request')}, the latest last:", columns]
    for previous, at, row in zip([shown[0], *shown], shown, rows, strict=False):
        if at > previous + 1:
            lines.append(f"… {counted(at - previous - 1, 'request')} left out")
        lines.append(row)
    return "\n  ".join(lines)


def _log(broker: Broker, since: Start | None) -> str:
    lines = broker.log_tail(_LOG_LINES_SHOWN)
    earlier = since.last_lines.get(broker.id, []) if since else []
    while lines[: len(earlier)] != earlier:  # Lines have no number, so the overlap has to tell.
        earlier = earlier[1:]
    del lines[: len(earlier)]
    if not lines:
        return ""
    return "\n".join([f"log of broker {broker.id}:", *(f"  {line}" for line in lines)])
