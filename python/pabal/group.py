"""A consumer group as an object: its members, their partitions and its lag."""

from __future__ import annotations

import html
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from pabal.arguments import INT32, LOG_END, Connected, flag, items, text, whole
from pabal.descriptions import GroupDescription, GroupMember, GroupPartition, SharePartition
from pabal.display import html_table
from pabal.duration import Duration, seconds
from pabal.errors import PabalError, UnknownTopicOrPartitionError
from pabal.group_offsets import read_offsets, write_offsets
from pabal.plurals import counted
from pabal.reset import Place, new_offsets
from pabal.share_progress import SHARE_COLUMNS, share_partitions, share_row, share_text

if TYPE_CHECKING:
    from pabal import _core

__all__ = ["Group", "GroupMember", "GroupPartition", "SharePartition"]


class Group(Connected):
    """A consumer group. Each property asks the group's coordinator when it is read.

    It may also be a share group, whose start offsets take the place of committed offsets.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> group = cluster.group("kitchen")
    >>> group.reset("orders", to="earliest")
    {('orders', 0): 0}
    >>> group.state, group.lag
    ('Empty', 0)
    """

    def __init__(self, admin: Callable[[], _core.Admin], group_id: str) -> None:
        self._admin = admin
        self._id = text(group_id, "group_id")

    @property
    def id(self) -> str:
        """The ``group.id`` of its members."""
        return self._id

    @property
    def type(self) -> str:
        """``"classic"``, ``"consumer"`` (KIP-848), ``"share"`` or ``"streams"`` (KIP-1071)."""
        return self._description().type

    @property
    def state(self) -> str:
        """The state as Kafka names it.

        A classic group is Empty, PreparingRebalance, CompletingRebalance or Stable; a consumer
        group is Empty, Assigning, Reconciling or Stable; a share group is Empty or Stable.

        Raises
        ------
        pabal.errors.GroupIdNotFoundError
            If there is no such group.
        """
        return self._description().state

    @property
    def assignor(self) -> str:
        """The assignor in use; empty without members."""
        return self._description().assignor

    @property
    def coordinator(self) -> int:
        """Id of the broker that coordinates the group."""
        return self._description().coordinator

    @property
    def epoch(self) -> int:
        """The group epoch; -1 for a classic group."""
        return self._description().epoch

    @property
    def members(self) -> tuple[GroupMember, ...]:
        """The current members.

        Raises
        ------
        pabal.errors.GroupIdNotFoundError
            If there is no such group.
        """
        return self._description().members

    def partitions(self, *, timeout: Duration = 30.0) -> tuple[GroupPartition, ...]:
        """Return every partition that a member reads or that has a committed offset.

        For a share group each is a `SharePartition`, with the records in flight and their tries.
        """
        limit = seconds(timeout, "timeout")
        group = self._description(limit)
        if group.type == "share":
            return share_partitions(self._admin(), group, limit)
        return self._committed_partitions(group, limit)

    def _committed_partitions(
        self, group: GroupDescription, limit: float
    ) -> tuple[GroupPartition, ...]:
        readers = {partition: member for member in group.members for partition in member.assignment}
        admin = self._admin()
        committed = {
            (topic, partition): offset
            for topic, partition, offset in admin.committed_offsets(self._id, limit)
        }
        places = sorted(readers.keys() | committed.keys())
        ends: dict[str, dict[int, int]] = {}
        for topic in sorted({topic for topic, _ in places}):
            try:
                ends[topic] = dict(admin.list_offsets(topic, LOG_END, limit))
            except UnknownTopicOrPartitionError:
                continue  # The topic is deleted. Its committed offsets stay for a while.
        return tuple(
            GroupPartition(
                topic,
                partition,
                None if (offset := committed.get((topic, partition), -1)) < 0 else offset,
                ends[topic].get(partition, 0),
                readers.get((topic, partition)),
            )
            for topic, partition in places
            if topic in ends
        )

    @property
    def lag(self) -> int:
        """The sum of the lags of all partitions with a committed offset."""
        group = self._description()
        if group.type == "share":
            return sum(max(lag, 0) for *_, lag in self._admin().share_offsets(self._id))
        return sum(partition.lag or 0 for partition in self._committed_partitions(group, 30.0))

    def reset(
        self,
        *topics: str,
        to: Place,
        partitions: Iterable[int] | None = None,
        dry_run: bool = False,
        share: bool = False,
        timeout: Duration = 30.0,
    ) -> dict[tuple[str, int], int]:
        """Commit another position for a group without members.

        Parameters
        ----------
        *topics : str
            By default all topics with a committed offset.
        to : "earliest", "latest", "current", int, datetime, timedelta or pabal.reset.Shift
            The log start or end offset; the committed offset; an offset; the first record at or
            after a time; the same, this long ago; or the committed offset plus a number of records.
            An offset outside the log becomes the nearest one inside.
        partitions : iterable of int, optional
            The partitions of each topic; by default all.
        dry_run : bool
            Only return the new offsets.
        share : bool
            Create a share group if the group does not exist. A share group forgets which records
            after the new position were finished, and their delivery counts.

        Returns
        -------
        dict of (str, int) to int
            The new offset of each partition.

        Raises
        ------
        pabal.errors.NonEmptyGroupError
            If the group has members.

        Examples
        --------
        >>> admin.create_topic("orders", partitions=2)
        >>> cluster.group("kitchen").reset("orders", to="earliest")
        {('orders', 0): 0, ('orders', 1): 0}
        """
        limit = seconds(timeout, "timeout")
        admin = self._admin()
        committed: dict[str, dict[int, int]] = {}
        for topic, partition, offset in read_offsets(admin, self._id, limit):
            committed.setdefault(topic, {})[partition] = offset
        chosen = (
            None
            if partitions is None
            else [whole(one, "a partition", 0, INT32) for one in items(partitions, "partitions")]
        )
        places: dict[tuple[str, int], int] = {}
        for topic in topics or committed:
            text(topic, "a topic")
            stands = committed.get(topic, {})
            which = chosen if chosen is not None or topics else stands
            offsets = new_offsets(
                admin, topic, to, partitions=which, committed=stands, timeout=limit
            )
            places.update({(topic, partition): at for partition, at in offsets.items()})
        if not flag(dry_run, "dry_run"):
            new = [(topic, partition, at) for (topic, partition), at in places.items()]
            write_offsets(admin, self._id, new, limit, share=flag(share, "share"))
        return places

    def delete(self, *, timeout: Duration = 30.0) -> None:
        """Delete the group and its committed offsets.

        Raises
        ------
        pabal.errors.NonEmptyGroupError
            If the group has members.
        pabal.errors.GroupIdNotFoundError
            If there is no such group.
        """
        self._admin().delete_group(self._id, seconds(timeout, "timeout"))

    def summary(self, *, timeout: Duration = 30.0) -> str:
        """Return the group's state, and the lag of each partition, as lines of text."""
        limit = seconds(timeout, "timeout")
        group = self._description(limit)
        chosen = f", {group.assignor}" if group.assignor else ""
        count = counted(len(group.members), "member")
        lines = [
            f"group {group.id}: {group.state}{chosen}, {count}, coordinator {group.coordinator}"
        ]
        for partition in self.partitions(timeout=limit):
            if isinstance(partition, SharePartition):
                lines.append(f"  {partition.topic}-{partition.partition}: {share_text(partition)}")
                continue
            who = f", read by {partition.member.client_id}" if partition.member else ""
            if partition.committed is None:
                where = f"no committed offset, log end {partition.end}"
            else:
                where = f"committed {partition.committed} of {partition.end}, lag {partition.lag}"
            lines.append(f"  {partition.topic}-{partition.partition}: {where}{who}")
        return "\n".join(lines)

    def _description(self, timeout: float = 30.0) -> GroupDescription:
        return describe_group(self._admin(), self._id, timeout)

    def __repr__(self) -> str:
        return f"<pabal.Group {self._id!r}>"

    def _repr_html_(self) -> str:
        try:
            group = self._description(1)
            partitions = self.partitions(timeout=1)
        except (PabalError, RuntimeError) as error:
            # Notebooks show the group even if the cluster is down.
            return f"<b>{html.escape(self._id)}</b>: {html.escape(str(error))}"
        if shared := [one for one in partitions if isinstance(one, SharePartition)]:
            return html_table(f"{self._id} ({group.state})", SHARE_COLUMNS, map(share_row, shared))
        return html_table(
            f"{self._id} ({group.state})",
            ("topic", "partition", "committed", "end", "lag", "member"),
            [
                (
                    one.topic,
                    one.partition,
                    "–" if one.committed is None else one.committed,
                    one.end,
                    "–" if one.lag is None else one.lag,
                    one.member.client_id if one.member else "–",
                )
                for one in partitions
            ],
        )


def describe_group(admin: _core.Admin, group_id: str, timeout: float) -> GroupDescription:
    """Return a group's state and members as its coordinator reports them.

    Raises
    ------
    pabal.errors.GroupIdNotFoundError
        If there is no such group.
    """
    kind, state, assignor, coordinator, epoch, members = admin.describe_group(group_id, timeout)
    return GroupDescription(
        group_id,
        kind,
        state,
        assignor,
        coordinator,
        epoch,
        tuple(GroupMember.told(*member) for member in members),
    )
