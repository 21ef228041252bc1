"""A consumer group as an object: its members, their partitions and its lag."""

from __future__ import annotations

import html
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, Self

from pabal._base.arguments import (
    INT32,
    GroupHandle,
    GroupName,
    TopicName,
    flag,
    items,
    text,
    topic_name,
    whole,
)
from pabal._base.display import html_table
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.waits.aio import awaited
from pabal._client.waits.groups import Commits, Named, final_commits, topic_names, until_listening
from pabal._client.waits.loop import NotYet, Wait, local_cluster
from pabal._protocol.descriptions import (
    GroupDescription,
    GroupMember,
    GroupPartition,
    SharePartition,
)
from pabal._protocol.partitions import TopicPartition
from pabal.admin._reset import Place, new_offsets
from pabal.errors import PabalError
lazy from pabal._client.dead_letters.redriving import redrive

__all__ = ["Group", "GroupMember", "GroupPartition", "SharePartition"]

# Returns the arguments of a further client, with these settings.
Login = Callable[[Mapping[str, object]], dict[str, Any]]

SHARE_COLUMNS = (
    *("topic", "partition", "start", "log end", "lag"),
    *("in flight", "retrying", "tries", "members"),
)
_UNKNOWN = "\N{EN DASH}"


@dataclass(frozen=True)
class Block:
    """An open ``with`` block of a group: what it will commit, and the filter that has read it."""

    group: Group
    offsets: dict[TopicPartition, int] = field(default_factory=dict)
    filters: dict[TopicPartition, object] = field(default_factory=dict)


# The open blocks, from the outermost.
_blocks: ContextVar[tuple[Block, ...]] = ContextVar("pabal_group_blocks", default=())


@guiding()
class Group(GroupHandle):
    """A consumer group. Each property asks the group's coordinator when it is read.

    Get one from ``cluster.group(id)``. The group need not exist yet. It may also be a share group,
    whose start offsets take the place of committed offsets.

    In a ``with`` block of the group, `Topic.read` and the frames take it as ``group=``. The block
    commits what they have read, unless it ends with an exception. Its reads of one topic must have
    the same filter, because the records that a filter leaves out count as read.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> group = cluster.group("kitchen")
    >>> group.reset("orders", to="earliest")
    {TopicPartition(topic='orders', partition=0): 0}
    >>> group.state, group.lag
    ('Empty', 0)
    """

    _id: str
    _admin: Callable[[], Client]
    _login: Login

    def __init__(self, *_: object, **__: object) -> None:
        raise TypeError("get a group from a cluster: pabal.Cluster.connect(address).group(id)")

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
        """Return the partitions of the group's topics that have a member, an offset or records.

        For a share group each is a `SharePartition`, with the records in flight and their tries.
        """
        client = self._admin().within(seconds(timeout, "timeout"))
        return requests.lag.of_group(client, requests.groups.describe(client, self._id))

    @property
    def lag(self) -> int:
        """The number of records in the group's topics that it has not committed.

        In a partition without a committed offset, all records count. Transaction markers, aborted
        records and deleted ones do not. It is an upper bound while a transaction is open, for a
        very large lag, and for a user who may not read the topic; `partitions` then says so.

        Raises
        ------
        pabal.errors.PabalError
            If the lag is unknown: the group has neither an assignment nor an offset, or it has
            committed an offset beyond the end of a partition.
        """
        client = self._admin().within()
        group = requests.groups.describe(client, self._id)
        partitions = requests.lag.of_group(client, group, with_work=False)
        is_known = partitions or group.state == "Stable" or group.type == "share"
        if not is_known and requests.lag.has_any_records(client):
            raise PabalError(
                f"the lag of group {self._id} is unknown: it has no committed offset, and no "
                "member has a partition; check that its consumers commit before they close"
            )
        for one in partitions:
            if one.committed is not None and one.committed > one.end:
                raise PabalError(
                    f"the lag of group {self._id} is unknown: it has committed offset "
                    f"{one.committed} of {one.topic}-{one.partition}, beyond its end at {one.end}; "
                    "group.reset(to=...) corrects the offset"
                )
        # A share group has no position before its first fetch, so all records count.
        return sum(one.end if one.lag is None else one.lag for one in partitions)

    def wait_until_listening(
        self, *topics: str | Named, members: int = 1, timeout: Duration = 30.0
    ) -> None:
        """Return when the group will get every record that is written from now on.

        An assignment is not enough for a consumer that starts at "latest". This waits until the
        brokers have received a fetch for each partition from the member that has it.

        Parameters
        ----------
        *topics : str or Topic
            The topics that the group must read; by default those assigned to its members.
        members : int
            The minimum number of members that the group must have.

        Raises
        ------
        TimeoutError
            If the group is not listening in time. The message says what is missing.
        RuntimeError
            If another process started the cluster, and a partition has no committed offset.
            On such a cluster, call `reset` before the application starts.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> with cluster.consumer("orders", group="kitchen") as cook:
        ...     while not cook.assignment():
        ...         _ = cook.poll(timeout=0.01)
        ...     cluster.group("kitchen").wait_until_listening(orders)
        """
        __tracebackhide__ = True
        wait = Wait(self._admin, "group.wait_until_listening", timeout)
        until_listening(wait, self._id, topic_names(topics), whole(members, "members", 1, INT32))

    def wait_until_committed(self, *topics: str | Named, timeout: Duration = 30.0) -> None:
        """Return when the group has committed all records of its topics, and at least one.

        Parameters
        ----------
        *topics : str or Topic
            The topics to wait for. The group must commit at least one record in each. By default,
            the topics to which it subscribes or in which it has committed, except for its own
            changelogs.

        Raises
        ------
        TimeoutError
            If the group has not committed in time. The message names the lagging partitions.
        AssertionError
            If the group has skipped records of this test, because it began at the end.

        Examples
        --------
        >>> _ = cluster.create_topic("orders").write(["tea"])
        >>> with cluster.consumer("orders", group="kitchen") as cook:
        ...     _ = list(cook.read())
        >>> cluster.group("kitchen").wait_until_committed()
        """
        __tracebackhide__ = True
        wait = Wait(self._admin, "group.wait_until_committed", timeout)
        names = topic_names(topics)
        wait.until(
            lambda client: final_commits(client, self._id, names, wait.cluster),
            f"group {self._id} did not commit all records",
        ).check_omission()

    @property
    def aio(self) -> AsyncGroupWaits:
        """The waits as coroutines: ``await group.aio.wait_until_listening()``."""
        return AsyncGroupWaits(self)

    def reset(
        self,
        *topics: TopicName,
        to: Place | Group,
        partitions: Iterable[int] | None = None,
        dry_run: bool = False,
        share: bool = False,
        timeout: Duration = 30.0,
    ) -> dict[TopicPartition, int]:
        """Move the group's committed offsets, so that it reads records again or skips them.

        Stop the group's members first.

        Parameters
        ----------
        *topics : str
            The topics to reset; by default those in which the group has committed an offset.
        to : "earliest", "latest", "current", int, datetime, timedelta, str, Shift or Group
            Where the group continues in each partition:

            - ``"earliest"`` replays all records that the topic still has.
            - ``"latest"`` skips all present records.
            - ``"1h"`` or a `timedelta` replays the last hour, or another duration.
            - ``"2026-11-21T10:00:00Z"`` or a `datetime` replays the records since that time.
            - ``100`` continues at offset 100.
            - ``pabal.admin.Shift(-10)`` goes back 10 offsets, and ``Shift(10)`` skips 10.
            - ``"current"`` keeps the committed offset.
            - ``cluster.group("old")`` copies that group's offsets, by default in all its topics.
              Partitions in which it has no offset stay as they are.

            An offset outside the log becomes the log start offset or the log end offset.
        partitions : iterable of int, optional
            The partitions of each topic; by default all.
        dry_run : bool
            Return the new offsets without committing them.
        share : bool
            Create a share group if the group does not exist. A share group forgets which records
            after the new position were finished, and their delivery counts.

        Returns
        -------
        dict of TopicPartition to int
            The new offset of each partition.

        Raises
        ------
        pabal.errors.NonEmptyGroupError
            If the group has members.
        ValueError
            If there is nothing to reset, as for a misspelled group without ``topics``. Also if
            ``to`` is a group of another cluster, or has no offset to copy.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> cluster.group("kitchen").reset("orders", to="earliest")
        {TopicPartition(topic='orders', partition=0): 0}
        >>> cluster.group("bar").reset(to=cluster.group("kitchen"))
        {TopicPartition(topic='orders', partition=0): 0}
        """
        limit = seconds(timeout, "timeout")
        admin = self._admin()
        committed: dict[str, dict[int, int]] = {}
        if isinstance(to, Group):
            stored = to._offsets_to_copy(admin, limit)
        else:
            stored = requests.group_offsets.read(admin.within(limit), self._id)
        for (topic, partition), offset in stored.items():
            committed.setdefault(topic, {})[partition] = offset
        chosen = (
            None
            if partitions is None
            else [whole(one, "a partition", 0, INT32) for one in items(partitions, "partitions")]
        )
        places: dict[TopicPartition, int] = {}
        for topic in [text(one, "a topic") for one in topics or committed]:
            stands = committed.get(topic, {})
            which = chosen if chosen is not None or topics else stands
            if isinstance(to, Group):
                which = [index for index in stands if chosen is None or index in chosen]
                if not which:
                    where = topic if chosen is None else f"partitions {chosen} of {topic}"
                    raise ValueError(f"group {to.id} has no committed offset in {where} to copy")
            place = "current" if isinstance(to, Group) else to
            offsets = new_offsets(
                admin, topic, place, partitions=which, committed=stands, timeout=limit
            )
            places.update({TopicPartition(topic, index): at for index, at in offsets.items()})
        if not places:
            reason = (
                "partitions is empty"
                if topics or committed
                else "the group has no committed offsets. Check its name, or name the topics, as "
                f'in reset("orders", to={to!r})'
            )
            raise ValueError(f"nothing was reset for group {self._id}: {reason}")
        if not flag(dry_run, "dry_run"):
            share = flag(share, "share")
            requests.group_offsets.write(admin.within(limit), self._id, places, share=share)
        return places

    def _offsets_to_copy(self, target: Client, timeout: float) -> dict[TopicPartition, int]:
        client = self._admin().within(timeout)
        if not _is_same_cluster(client, target.within(timeout)):
            raise ValueError(
                f"group {self._id} is in another cluster, where the same offsets may be other "
                "records: reset to a time instead, or let a link copy the group"
            )
        if not (stored := requests.group_offsets.read(client, self._id)):
            raise ValueError(f"group {self._id} has no committed offsets to copy: check its name")
        return stored

    def redrive(
        self,
        *,
        dead_letters: TopicName | None = None,
        all_groups: bool = False,
        all_steps: bool = False,
    ) -> int:
        """Send the group's dead letters back to their topics, each once, and return how many.

        The group may be that of a service, a queue, a stream program or a sink, and may be running.
        The records keep their keys, values, headers and partitions.

        Parameters
        ----------
        dead_letters : str, optional
            The topic with the dead letters, if their writer has named one.
        all_groups : bool
            Send them even if other groups read their topics, and will get them a second time.
        all_steps : bool
            Send them even if other steps of a stream program may get them a second time, such as
            an aggregate before the step that has failed, or another branch.

        Raises
        ------
        pabal.errors.PabalError
            If other groups or steps would get them, and that is not allowed. Nothing is sent then.

        Examples
        --------
        >>> _ = cluster.create_topic("cups").write(["2", "many"])
        >>> with cluster.consumer("cups", group="counters") as cups:
        ...     cups.run(lambda cup: int(cup.value), dead_letters=True, until_empty=True)
        >>> cluster.group("counters").redrive(), cluster.group("counters").redrive()
        (1, 0)
        """
        topic = None if dead_letters is None else topic_name(dead_letters)
        return redrive(
            self._admin(),
            self._login({}),
            self._id,
            topic,
            all_groups=flag(all_groups, "all_groups"),
            all_steps=flag(all_steps, "all_steps"),
        )

    def delete(self, *, timeout: Duration = 30.0) -> None:
        """Delete the group and its committed offsets.

        Raises
        ------
        pabal.errors.NonEmptyGroupError
            If the group has members.
        pabal.errors.GroupIdNotFoundError
            If there is no such group.
        """
        requests.groups.delete(self._admin().within(seconds(timeout, "timeout")), self._id)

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
                lines += [f"  warning: {text}" for text in share_warnings(partition)]
                continue
            who = f", read by {partition.member.client_id}" if partition.member else ""
            if partition.committed is None:
                where = f"no committed offset, log end {partition.end}"
            else:
                where = f"committed {partition.committed} of {partition.end}"
            if partition.lag or partition.committed is not None:
                where += f", lag {lag_text(partition)}"
            lines.append(f"  {partition.topic}-{partition.partition}: {where}{who}")
        if idle := [member.client_id for member in group.members if not member.assignment]:
            lines.append(f"  without a partition: {', '.join(idle)}")
        return "\n".join(lines)

    def _description(self, timeout: float | None = None) -> GroupDescription:
        return requests.groups.describe(self._admin().within(timeout), self._id)

    def __enter__(self) -> Self:
        _blocks.set((*_blocks.get(), Block(self)))
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        blocks = list(_blocks.get())
        block = blocks.pop(max(at for at, one in enumerate(blocks) if one.group is self))
        _blocks.set(tuple(blocks))
        if kind is None:
            requests.group_offsets.commit(self._admin(), self._id, block.offsets)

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
                    lag_text(one),
                    one.member.client_id if one.member else "–",
                )
                for one in partitions
            ],
        )


class AsyncGroupWaits:
    """The waits of a `Group` with the same arguments. They do not block the event loop."""

    def __init__(self, group: Group) -> None:
        self.wait_until_listening = awaited(group.wait_until_listening)
        self.wait_until_committed = awaited(group.wait_until_committed)


def lag_text(partition: GroupPartition) -> str:
    """Return the lag of a partition, with a sign if it is an upper bound."""
    if partition.lag is None:
        return _UNKNOWN
    return f"{'' if partition.is_exact else '≤'}{partition.lag}"


def share_row(one: SharePartition) -> list[str]:
    """Return the cells of a partition under `SHARE_COLUMNS`."""
    position = (one.topic, one.partition, one.committed, one.end, lag_text(one))
    work = (one.in_flight, one.retrying, one.tries, len(one.members))
    return [_UNKNOWN if cell is None else str(cell) for cell in (*position, *work)]


def share_warnings(one: SharePartition) -> list[str]:
    """Return what the figures of a partition do not show."""
    place, texts = f"{one.topic}-{one.partition}", []
    if one.deleted:
        texts.append(f"up to {counted(one.deleted, 'unfinished job')} deleted from {place}")
    if one.is_full:
        texts.append(f"{place} hands out no new jobs until some of the unfinished ones end")
    return texts


def share_text(partition: SharePartition) -> str:
    """Return the figures of a partition that are known, each with its name."""
    figures = list(zip(SHARE_COLUMNS, share_row(partition), strict=True))[2:]
    return ", ".join(f"{name} {cell}" for name, cell in figures if cell != _UNKNOWN)


def final_commits_of(group: Group, topics: list[str], timeout: float) -> Commits:
    """Look once for the wait of a topic, which may belong to another cluster."""
    client = group._admin().within(timeout)
    try:
        return final_commits(client, group.id, topics, local_cluster(client))
    except NotYet as reason:
        raise NotYet(f"group {group.id} did not commit all records: {reason}") from None


def block_of(client: Client, group_id: str) -> Block | None:
    """Return the group's open ``with`` block; None outside of one."""
    for block in _blocks.get():
        if block.group.id == group_id and _is_same_cluster(block.group._admin(), client):
            return block
    return None


def _is_same_cluster(one: Client, other: Client) -> bool:
    describe = requests.cluster.describe
    return one is other or describe(one).cluster_id == describe(other).cluster_id


def group_of(admin: Callable[[], Client], login: Login, group_id: GroupName) -> Group:
    """Return a group that shares the connection of a cluster or an admin client."""
    group = Group.__new__(Group)
    group._admin, group._login, group._id = admin, login, text(group_id, "group_id")
    return group
