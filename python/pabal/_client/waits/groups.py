"""The conditions that a group listens, and that it has committed."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack, closing
from typing import NamedTuple, Protocol

from pabal import errors
from pabal._base.arguments import topic_name
from pabal._base.guesses import did_you_mean
from pabal._base.local_clusters import FetchWatch, LocalCluster
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.patience import BRIEF_SECONDS
from pabal._client.waits import inputs
from pabal._client.waits.loop import NotYet, Wait, local_cluster
from pabal._protocol.descriptions import GroupDescription, GroupListing, GroupPartition
from pabal._protocol.partitions import TopicPartition

__all__ = [
    "Commits",
    "Named",
    "final_commits",
    "is_behind",
    "other_groups",
    "topic_names",
    "until_listening",
]

_PARTITIONS_SHOWN = 8


class Commits(NamedTuple):
    """The offsets of a group that has no input left, and a sentence on what it skipped."""

    offsets: dict[TopicPartition, int]
    omission: str = ""

    def check_omission(self) -> None:
        """Call this before a wait passes."""
        __tracebackhide__ = True
        if self.omission:
            raise AssertionError(self.omission)


class Named(Protocol):
    """A `pabal.Topic` as an argument."""

    @property
    def name(self) -> str: ...


def topic_names(topics: Iterable[str | Named]) -> list[str]:
    """Return the names of topics that are given by name or as handles."""
    return [topic_name(getattr(topic, "name", topic)) for topic in topics]


def until_listening(wait: Wait, group_id: str, topics: Sequence[str], members: int) -> None:
    """Return when every partition of the group's topics has a member with a position in it."""
    __tracebackhide__ = True
    watch: FetchWatch | None = None

    def look(client: Client) -> None:
        nonlocal watch
        group = _described(client, group_id)
        places = _assigned(client, group, topics, members)
        if group.type == "share":
            waiting = places - requests.group_offsets.starts(client, group_id).keys()
        elif wait.cluster is not None:
            watch = watch or stack.enter_context(closing(wait.cluster.watch_fetches()))
            waiting = watch.unfetched(client, group, places)
        elif waiting := places - requests.group_offsets.read(client, group_id).keys():
            raise RuntimeError(
                f"cannot tell whether group {group_id} listens: it has no committed offset in "
                f"{_names(waiting)}, and only the process that started a cluster sees its fetches; "
                'call group.reset(TOPIC, to="latest") before the application starts'
            )
        if waiting:
            raise NotYet(f"its members do not fetch {_names(waiting)}; check that they poll")

    with ExitStack() as stack:
        wait.until(look, f"group {group_id} did not listen")
    if wait.cluster is not None:
        wait.cluster.clients.note_listening(group_id)


def _assigned(
    client: Client, group: GroupDescription, topics: Sequence[str], members: int
) -> set[TopicPartition]:
    """The partitions of these topics or of the group's, once each of them has a member."""
    if group.state != "Stable" or len(group.members) < members:
        state = f"it is {group.state} with {counted(len(group.members), 'member')}"
        raise NotYet(
            f"{state}; a consumer joins and rebalances only while it polls, so give each one a "
            "thread, as pabal.explore.TrialGroup does"
        )
    assigned = {TopicPartition(*place) for one in group.members for place in one.assignment}
    if not assigned:
        raise NotYet("its members have no partitions; check that their topics exist")
    described = requests.topics.describe_each(client, topics or {one.topic for one in assigned})
    places = {
        TopicPartition(topic.name, one.index)
        for topic in described.all().values()
        for one in topic.partitions
    }
    if missing := places - assigned:
        raise NotYet(f"no member has {_names(missing)}; they have {_names(assigned)}")
    return places


def final_commits(
    client: Client, group_id: str, topics: Sequence[str], cluster: LocalCluster | None
) -> Commits:
    """Return the committed offsets; raise `NotYet` if the group has read nothing, or not all."""
    group, known = _described(client, group_id), cluster.clients if cluster else None
    state = f"it is {group.state} with {counted(len(group.members), 'member')}"
    subscribed = set(topics)
    if known and not topics:
        present = [member.id for member in group.members]
        subscribed = known.subscription(group_id, present, client.topic_ids)
    if not subscribed and group.state not in ("Stable", "Empty"):
        raise NotYet(f"{state}, so its topics are not known")
    partitions = requests.lag.of_group(client, group, with_work=False, subscribed=subscribed)
    partitions = tuple(one for one in partitions if not topics or one.topic in topics)
    begun = {one.topic for one in partitions if one.committed is not None}
    untouched = {one.topic for one in partitions if not _is_at_end(one)} - begun - set(topics)
    ignored = inputs.changelogs(client, group_id, untouched, known)
    hint = ""
    if begun and (doubtful := _listed(sorted(untouched - ignored))):
        hint = (
            f"; if {doubtful} is no input, name those that are: "
            "wait_until_committed(TOPIC), or assert_count(inputs=[TOPIC])"
        )
    if wrong := [one for one in partitions if not _is_at_end(one) and one.topic not in ignored]:
        raise NotYet(f"{state}; {_listed(map(_position, wrong))}{hint}")
    commits = {
        TopicPartition(one.topic, one.partition): one.committed
        for one in partitions
        if one.committed
    }
    # Without this, a group would pass whose input is still in a producer's buffer.
    read = {place.topic for place in commits}
    if not read or not read.issuperset(topics):
        unread = ", ".join(name for name in topics if name not in read) or "any topic"
        raise NotYet(f"{state}, and has committed no record of {unread}")
    if cluster and (skipped := inputs.skipped(client, group_id, commits, cluster)):
        has_fetched = any(at not in skipped or skipped[at].offset < commits[at] for at in commits)
        if not has_fetched:
            raise NotYet(f"it has fetched no record; {_skip_text(group_id, skipped)}")
        if not all(gap.is_expected for gap in skipped.values()):
            return Commits(commits, _skip_text(group_id, skipped))
    return Commits(commits)


def _skip_text(group_id: str, skipped: Mapping[TopicPartition, inputs.Skip]) -> str:
    starts = (f"{topic}-{index} at offset {gap.offset}" for (topic, index), gap in skipped.items())
    return (
        f"group {group_id} has skipped input: it began to read {_listed(starts)}. Call "
        "wait_until_listening() before you write, or set auto.offset.reset=earliest"
    )


def is_behind(client: Client, group_id: str) -> bool:
    """Whether a group has input left, or the brokers cannot confirm that it has none."""
    try:
        final_commits(client, group_id, (), local_cluster(client))
    except NotYet, errors.PabalError, TimeoutError:
        return True
    return False


def _is_at_end(one: GroupPartition) -> bool:
    """A commit beyond the end has no lag either, but would skip the next records."""
    return (one.lag == 0 or not one.end) and (one.committed or 0) <= one.end


def _described(client: Client, group_id: str) -> GroupDescription:
    try:
        return requests.groups.describe(client, group_id)
    except errors.GroupIdNotFoundError:
        hint = did_you_mean(group_id, [one.id for one in other_groups(client, group_id)])
        raise NotYet(f"no consumer has joined it{hint}") from None


def other_groups(client: Client, group_id: str) -> list[GroupListing]:
    """Return the other groups of the brokers that answer, without waiting for those that do not."""
    brokers = requests.cluster.running_brokers(client)
    once = client.without_retries(min(client.left, BRIEF_SECONDS))
    listed = requests.groups.list_by_broker(once, brokers)
    return [one for own in listed.found.values() for one in own if one.id != group_id]


def _position(one: GroupPartition) -> str:
    committed = "no commit" if one.committed is None else f"the commit {one.committed}"
    return f"{one.topic}-{one.partition} has {committed} and ends at {one.end}"


def _names(places: Iterable[TopicPartition]) -> str:
    return _listed(f"{topic}-{index}" for topic, index in sorted(places))


def _listed(texts: Iterable[str]) -> str:
    shown = list(texts)
    if len(shown) > _PARTITIONS_SHOWN:
        shown[_PARTITIONS_SHOWN:] = [f"and {len(shown) - _PARTITIONS_SHOWN} more"]
    return ", ".join(shown)
