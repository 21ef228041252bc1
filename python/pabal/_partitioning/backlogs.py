"""Finds the groups that could read a key out of order if partitions were added now."""

from bisect import bisect_left
from collections import Counter
from contextlib import closing
from typing import NamedTuple

from pabal._base.notices import log_once
from pabal._client import requests
from pabal._client.producing.partitioners import partitions_for
from pabal._client.requests import Client
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.sampling import newest_share
from pabal._protocol.records import Record
from pabal.errors import GroupAuthorizationFailedError
from pabal.tables._options import ReadOptions
from pabal.tables._reading.scan import Scan

__all__ = ["TO_THE_END", "Backlog", "backlogs_of", "positions_of"]

# Records behind an open transaction are unread too, so a scan for backlogs has this option.
TO_THE_END: ReadOptions = {"isolation_level": "read_uncommitted"}
_KEYS_NAMED = 3


class Backlog(NamedTuple):
    """A group's unread records whose key would get another partition.

    Attributes
    ----------
    group : str
        The group's id.
    records : int
        Their number. Newer records of the same keys could overtake them.
    keys : tuple of str
        Some of these keys, as text.
    is_exact : bool
        False if only a part of the unread records was examined, so that there may be more.
    """

    group: str
    records: int
    keys: tuple[str, ...]
    is_exact: bool

    @property
    def records_text(self) -> str:
        """The number of records, with words if it is a lower bound."""
        return f"{'' if self.is_exact else 'at least '}{self.records:,}"


def backlogs_of(
    scan: Scan,
    positions: dict[str, dict[int, int]],
    after: tuple[PartitionerName | Partitioner, int],
    most_records: int,
    most_bytes: float,
) -> tuple[tuple[Backlog, ...], int]:
    """Return the backlog of each group that reads the topic, and the bytes that were fetched."""
    if not positions:
        return (), 0
    unread = {
        index: range(min(own[index] for own in positions.values()), span.stop)
        for index, span in scan.ranges.items()
    }
    chosen, fetched_bytes = newest_share(unread, most_records), 0
    counts: Counter[str] = Counter()
    keys: dict[str, dict[str, None]] = {group: {} for group in positions}
    with closing(scan.within(chosen).lists()) as lists:
        for listed in lists:
            for index, run in listed.by_partition().items():
                records = [record for record in run if record.key is not None]
                pairs = zip(records, _targets(records, *after), strict=True)
                moving = [record for record, target in pairs if target not in (None, index)]
                for group, own in positions.items():
                    first = bisect_left(moving, own[index], key=lambda record: record.offset)
                    counts[group] += len(moving) - first
                    named = moving[first : first + _KEYS_NAMED - len(keys[group])]
                    keys[group] |= dict.fromkeys(key_text(record.key) for record in named)
                fetched_bytes += run.size_bytes
            if fetched_bytes > most_bytes:
                chosen = {index: range(span.stop, span.stop) for index, span in chosen.items()}
                break
    backlogs = tuple(
        Backlog(
            group,
            counts[group],
            tuple(keys[group]),
            all(own[index] >= span.start for index, span in chosen.items()),
        )
        for group, own in positions.items()
    )
    return backlogs, fetched_bytes


def _targets(
    records: list[Record], partitioner: PartitionerName | Partitioner, count: int
) -> list[int | None]:
    if callable(partitioner):
        return [partitioner(one.topic, one.key, one.value, count) for one in records]
    return partitions_for([one.key for one in records], count, partitioner=partitioner)


def positions_of(client: Client, scan: Scan) -> dict[str, dict[int, int]]:
    """Return each group's next offsets. A partition without a commit counts as unread."""
    topic, ranges = scan.topic, scan.ranges
    # A share group has no order to lose.
    groups = [group for group in requests.groups.list_all(client) if group.type != "share"]
    results = requests.group_offsets.committed_of_each(client, [group.id for group in groups])
    # The right to describe the cluster lists all groups, also those that this user may not see.
    commits = results.all(GroupAuthorizationFailedError)
    if hidden := ", ".join(sorted(results.errors)):
        log_once(f"these groups are not checked, because this user may not describe them: {hidden}")
    positions = {}
    for group in (group for group in groups if group.id in commits):
        own = {
            index: commit.offset
            for (name, index), commit in commits[group.id].items()
            if name == topic and commit.offset >= 0
        }
        if own or (group.state != "Empty" and _is_assigned(client, group.id, topic)):
            positions[group.id] = {
                index: max(span.start, own.get(index, 0)) for index, span in ranges.items()
            }
    return positions


def _is_assigned(client: Client, group: str, topic: str) -> bool:
    members = requests.groups.describe(client, group).members
    return any(name == topic for member in members for name, _ in member.assignment)
