"""A report of a cluster's state for a failed test: brokers, topics, groups, requests and logs."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING

from pabal import _requests
from pabal._base.plurals import counted
from pabal.cluster.cluster import Cluster, parts_of
from pabal.errors import PabalError
from pabal.faults.requests import Request, Requests, read_requests
from pabal.faults.target import OWN_CLIENT_ID

if TYPE_CHECKING:
    from pabal.cluster.broker import Broker
    from pabal.cluster.timeline import Timeline
    from pabal.records import Record

__all__ = ["autopsy"]

_LONGEST_REQUEST = 2.0  # Seconds.
_TOPICS_SHOWN = 10
_PARTITIONS_SHOWN = 12
_GROUPS_SHOWN = 10
_LOG_LINES_SHOWN = 15
_REQUESTS_SHOWN = 20
_HITS_SHOWN = 5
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


def autopsy(cluster: Cluster, own: Collection[str] = ()) -> str:
    """Describe the state of ``cluster``, to explain why a test failed.

    Never raises, and takes a few seconds at most. Errors of the brokers become part of the text.

    Parameters
    ----------
    cluster : Cluster
        Running or not.
    own : collection of str
        The topics to show; the others are only counted. All are shown by default.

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
    parts = ["\n".join(_brokers(cluster))]
    if cluster.is_closed:
        return "\n\n".join(filter(None, [*parts, _faults(cluster), _last_requests(cluster)]))
    if (timeline := parts_of(cluster).timeline) is not None:
        parts.append(_timeline(timeline))
    if all(broker.is_running for broker in cluster.brokers):
        for section in (_topics(cluster, own), _groups(cluster)):
            try:
                parts.extend(section)
            except Exception as error:  # noqa: BLE001 - must not hide the test's failure
                parts.append(f"(the report is incomplete, a broker did not answer: {error})")
                break
    parts += [_faults(cluster), _last_requests(cluster)]
    parts.extend(_log(broker) for broker in cluster.brokers)
    return "\n\n".join(part for part in parts if part)


def _brokers(cluster: Cluster) -> Iterator[str]:
    if cluster.is_closed:
        yield "the cluster is closed"
        return
    for broker in cluster.brokers:
        state = "running" if broker.is_running else "NOT RUNNING"
        yield f"broker {broker.id} {broker.address}: {state}"


def _timeline(timeline: Timeline) -> str:
    try:
        return f"timeline: {timeline}"
    except Exception as error:  # noqa: BLE001 - must not hide the test's failure
        return f"(the timeline cannot be read: {error})"


def _topics(cluster: Cluster, own: Collection[str]) -> Iterator[str]:
    admin = parts_of(cluster).admin()
    names = list(admin.within(_LONGEST_REQUEST).topic_ids())
    names.sort(key=lambda name: (name not in own, name))
    shown = [name for name in names if name in own] if own else names
    for name in shown[:_TOPICS_SHOWN]:
        starts = _requests.offsets.of_topic(admin.within(_LONGEST_REQUEST), name, -2)
        ends = _requests.offsets.of_topic(admin.within(_LONGEST_REQUEST), name, -1)
        count = sum(ends[index] - starts[index] for index in ends)
        lines = [f"topic {name}: {counted(len(ends), 'partition')}, {counted(count, 'record')}"]
        partitions = sorted(ends)[:_PARTITIONS_SHOWN]
        records, failure = _last_records(
            cluster, name, {index: (starts[index], ends[index]) for index in partitions}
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


def _last_records(
    cluster: Cluster, topic: str, extents: Mapping[int, tuple[int, int]]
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
            with cluster.consumer(client_id=OWN_CLIENT_ID) as consumer:
                found.extend(consumer.read(ranges, timeout=_LONGEST_REQUEST))
    except (PabalError, TimeoutError) as error:
        return found, str(error)
    return found, ""


def _shown(record: Record) -> str:
    headers = f" headers={_cut(record.headers)}" if record.headers else ""
    return f"{record.offset}: key={_cut(record.key)} value={_cut(record.value)}{headers}"


def _cut(data: object) -> str:
    text = repr(data[: _DATA_SHOWN + 1] if isinstance(data, bytes) else data)
    return text if len(text) <= _DATA_SHOWN else f"{text[:_DATA_SHOWN]}…"


def _extent(start: int, end: int) -> str:
    if end == 0:
        return "no records were ever written"
    if start == end:
        return f"empty; records before offset {start} were deleted"
    return f"offsets {start} to {end - 1}"


def _groups(cluster: Cluster) -> Iterator[str]:
    admin = parts_of(cluster).admin()
    listed = [one.id for one in _requests.groups.list_all(admin.within(_LONGEST_REQUEST))]
    for name in listed[:_GROUPS_SHOWN]:
        yield cluster.group(name).summary(timeout=_LONGEST_REQUEST)
    if len(listed) > _GROUPS_SHOWN:
        yield f"and {counted(len(listed) - _GROUPS_SHOWN, 'more group')}"


def _faults(cluster: Cluster) -> str:
    lines = [f"  {fault}" for fault in list(parts_of(cluster).fault_table.recent)]
    return "\n".join(["faults:", *lines]) if lines else ""


def _is_routine(request: Request) -> bool:
    # This error only asks librdkafka to repeat the first heartbeat of a member.
    is_repeated = (request.name, request.outcome) == ("Heartbeat", "RequestTimedOut")
    return request.name in _ROUTINE and not request.fault and (is_repeated or not request.error)


def _last_requests(cluster: Cluster) -> str:
    """The last requests that say something, and the last that faults have hit."""
    file = parts_of(cluster).fault_table.file
    requests, _ = read_requests(file, file.log_start())
    telling = [one for one in requests if not _is_routine(one)]
    earlier, last = telling[:-_REQUESTS_SHOWN], telling[-_REQUESTS_SHOWN:]
    shown = Requests([*[one for one in earlier if one.fault][-_HITS_SHOWN:], *last])
    if not shown:
        return ""
    heading = f"{len(shown)} of {counted(len(requests), 'request')}, the latest last:"
    return "\n  ".join([heading, *repr(shown).splitlines()])


def _log(broker: Broker) -> str:
    lines = broker.log_tail(_LOG_LINES_SHOWN)
    if not lines:
        return ""
    return "\n".join([f"log of broker {broker.id}:", *(f"  {line}" for line in lines)])
