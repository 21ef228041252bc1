"""Names the jobs that may run in both clusters after a switch.

The brokers copy which jobs are finished, but they cannot know what a source did after they last
asked it.
"""

from collections.abc import Iterator

from pabal import _core
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.group_offsets import GroupOffset, GroupOffsets
from pabal._protocol.descriptions import GroupListing
from pabal.admin._links.broker_status import name_of
from pabal.admin._links.switch import Problem, Remark, Switch

__all__ = ["check_queues"]

_BROKER_SECONDS = 2.0  # A broker that hangs must not hold up a fail-over.


def check_queues(switch: Switch) -> Iterator[Remark]:
    """Name the unfinished jobs of each queue, if the source's workers may run them too."""
    if not (pattern := switch.here.link(switch.link).get("groups")):
        return
    client = switch.here.admin.without_retries(_BROKER_SECONDS)
    names = {one.id for one in _queues(client) if _core.matches_topic_pattern(pattern, one.id)}
    cause = "the source may have finished some of these jobs, which then run again"
    if switch.is_planned and names:
        there = _queues(switch.source.admin) if switch.source else []
        names &= {one.id for one in there if one.state != "Empty"}
        cause = "it still has workers at the source, so these jobs may run in both clusters"
    starts = requests.group_offsets.starts_of_each(client, sorted(names))
    for name, offsets in sorted(starts.found.items()):
        if jobs := ", ".join(_unfinished(switch, offsets)):
            yield Problem(f"queue {name}: {cause}: {jobs}")
    for name, error in sorted(starts.errors.items()):
        yield Problem(f"queue {name}: the jobs that may run again are unknown: {error}")


def _queues(client: Client) -> list[GroupListing]:
    return [one for one in requests.groups.list_all(client) if one.type == "share"]


def _unfinished(switch: Switch, starts: GroupOffsets) -> Iterator[str]:
    """A queue's unfinished jobs in each partition that moves."""
    topics = sorted({one.topic for one in starts}.intersection(switch.topics))
    for partition, entry in switch.found.of(topics):
        stored = starts.get(partition, GroupOffset(-1))
        start, count = stored.offset, stored.unfinished
        if start < 0:  # The link has not seen the queue start there.
            start, count = (
                (entry["start"], entry["committed"] - entry["start"]) if entry else (0, -1)
            )
        if count:
            known = f"{count:,}" if count > 0 else "some"
            yield f"{known} in {name_of(partition)} from offset {start}"
