"""Reads how far the groups and queues of a cluster have got."""

from pabal import errors
from pabal._client import requests as _requests
from pabal._client.requests.group_offsets import GroupOffsets
from pabal._client.requests.groups import OFFSETS_TOPIC
from pabal._client.requests.sending import UNREACHABLE
from pabal._protocol.descriptions import GroupListing
from pabal.admin._backups.manifest import Jobs, Position
from pabal.admin._backups.source import Changed, Source


class Progress:
    """The positions of the selected groups in the selected topics."""

    def __init__(self, source: Source) -> None:
        self._selection, selected = source.selection, set(source.selected)
        self._partitions = {at for at in source.leader_epochs if at.topic in selected}
        self.positions: dict[str, dict[tuple[str, int], Position]] = {}
        self.queues: set[str] = set()
        self.problems: list[str] = []

    def add(self, group: str, position: Position) -> None:
        """Set a position, if the backup is about it."""
        partition = position.topic_partition
        is_selected = partition in self._partitions and self._selection.has_group(group)
        if is_selected and position.offset >= 0:
            self.positions.setdefault(group, {})[partition] = position


def read_progress(source: Source) -> Progress:
    """Return the committed offsets of groups, and the states of the jobs of queues."""
    progress, requests = Progress(source), _requests.group_offsets
    listed = [group for group in _all_groups(source) if source.selection.has_group(group.id)]
    progress.queues = {group.id for group in listed if group.type == "share"}
    others = {group.id for group in listed} - progress.queues
    for results in (
        requests.starts_of_each(source.client, progress.queues),
        requests.committed_of_each(source.client, others),
    ):
        found = results.all(errors.GroupAuthorizationFailedError, errors.GroupIdNotFoundError)
        for name, error in results.errors.items():
            if isinstance(error, errors.GroupAuthorizationFailedError):
                progress.problems.append(f"group {name} is not saved: {error}")
        for name, offsets in found.items():
            for (topic, index), stored in offsets.items():
                fields = stored.offset, stored.leader_epoch, stored.metadata
                progress.add(name, Position(topic, index, *fields, []))
            if name in progress.queues and name in progress.positions:
                starts = {at: offsets[at] for at in offsets if at in progress.positions[name]}
                _add_jobs(source, name, starts, progress)
    return progress


def _all_groups(source: Source) -> list[GroupListing]:
    client = source.client
    if _requests.topics.leaderless_replicas(client, OFFSETS_TOPIC):
        # This waits for the leaders, and marks partitions that get none as unreadable.
        source.offsets(source.partitions([OFFSETS_TOPIC]))
    brokers = _requests.cluster.running_brokers(client)
    listed = _requests.groups.list_by_broker(client.without_retries(client.left / 2), brokers)
    try:
        return [group for own in listed.all().values() for group in own]
    except (errors.RetriableError, *UNREACHABLE) as error:
        raise Changed(f"the groups cannot be listed: {error}") from None


def _add_jobs(source: Source, name: str, starts: GroupOffsets, progress: Progress) -> None:
    try:
        states = _requests.shares.read_states(source.client, name, starts, source.topic_ids())
    except errors.ClusterAuthorizationFailedError:
        if any(start.unfinished for start in starts.values()):
            progress.problems.append(
                f"queue {name} will repeat all jobs after its oldest unfinished one: grant "
                "ClusterAction on the cluster, so that the state of each job is saved"
            )
        return
    except errors.FencedLeaderEpochError:
        raise Changed(f"a partition of queue {name} has a new leader") from None
    for partition, state in states.items():
        start = state["startOffset"]
        jobs = [
            Jobs(
                max(run["firstOffset"], start),
                run["lastOffset"],
                run["deliveryState"],
                run["deliveryCount"],
                run.get("retryAt", -1),
            )
            for run in state["stateBatches"]
            if run["lastOffset"] >= start
        ]
        progress.add(name, Position(*partition, start, -1, "", jobs))
