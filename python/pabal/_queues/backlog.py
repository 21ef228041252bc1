"""Whether a share group has work left, which a worker cannot see in its own fetches."""

import logging

from pabal import errors
from pabal._base.real_time import backoff, monotonic
from pabal._client import requests
from pabal._queues.client import QueueClient
from pabal._queues.setting_names import START
from pabal.admin._admin import client_of
from pabal.admin._internal_topics.clients import Clients

_JOIN_WAIT = 0.03  # The first poll also joins the group.
_FIRST_WAIT = 0.005
_LONGEST_WAIT = 0.5
_CHECK_SECONDS = 5.0  # No job is taken meanwhile.
_FETCH_SECONDS = 2.0  # Of polling, in which the first fetch of an assigned partition arrives.

_log = logging.getLogger("pabal")


class Backlog:
    """The unfinished jobs of a group: those that wait, that run elsewhere, or that are delayed."""

    def __init__(self, queue: QueueClient) -> None:
        self._queue = queue
        self._clients: Clients | None = None
        self._checks = 0
        self._has_polled = False
        self._unfinished_count = 0  # At the last check, less the jobs that were taken since.
        self.may_be_empty = False  # Whether the last poll makes a check worth its requests.
        self._assigned_at: dict[tuple[str, int], float] = {}

    def wait(self) -> float:
        """Return how many seconds to poll before the next check."""
        first = _FIRST_WAIT if self._has_polled else _JOIN_WAIT
        return backoff(self._checks + 1, first, _LONGEST_WAIT)

    def note_poll(self, count: int, wanted_count: int) -> None:
        """Note how many jobs a poll has brought.

        The first short one is often the last, and so is one that brings all that a check has found.
        """
        self._has_polled = True
        has_brought_all = 0 < self._unfinished_count <= count
        self._unfinished_count -= count
        self.may_be_empty = has_brought_all or count < (1 if self._checks else wanted_count)

    def is_empty(self) -> bool:
        """Return whether every job in the queue's topics is known to be finished."""
        self._checks += 1
        try:
            return self._queue.settle(_LONGEST_WAIT) and self._has_no_lag()
        except errors.KafkaError as error:
            if not (error.retriable or isinstance(error, errors.BrokerNotAvailableError)):
                raise
            self._assigned_at.clear()
            return False  # The polls in between report an outage that lasts.

    def _has_no_lag(self) -> bool:
        clients = self._clients = self._clients or self._queue.connect(_CHECK_SECONDS)
        try:
            offsets = requests.group_offsets.starts(
                client_of(clients.admin).within(clients.timeout), self._queue.group
            )
        except errors.GroupIdNotFoundError:
            offsets = {}
        partitions = [one for topic in self._queue.topics for one in _partitions(clients, topic)]
        lags = {(topic, index): one.unfinished for (topic, index), one in offsets.items()}
        self._unfinished_count = sum(max(lags.get(partition, 0), 0) for partition in partitions)
        if self._unfinished_count:
            return False
        # The lag is unknown (-1) until the group has fetched from a partition, and on Apache Kafka
        # until it has decided on a job there.
        if not (unknown := [partition for partition in partitions if lags.get(partition, -1) < 0]):
            return True
        if (self._queue.group_settings or {}).get(START) == "earliest":
            starts = clients.admin.list_offsets(unknown, "earliest")
            return starts == clients.admin.list_offsets(unknown)
        # Any other group would skip the jobs that are sent before its first fetch.
        return self._were_fetched(clients, unknown)

    def _were_fetched(self, clients: Clients, partitions: list[tuple[str, int]]) -> bool:
        """Apache Kafka does not tell, so it is enough that they have been assigned for a while."""
        try:
            members = clients.admin.describe_group(self._queue.group).members
        except errors.GroupIdNotFoundError:
            members = ()
        now = monotonic()
        self._assigned_at = {
            partition: self._assigned_at.get(partition, now)
            for member in members
            for partition in member.assignment
        }
        return all(now - self._assigned_at.get(one, now) >= _FETCH_SECONDS for one in partitions)

    def close(self) -> None:
        """Close the connection."""
        if self._clients is not None:
            self._clients.close()


def _partitions(clients: Clients, topic: str) -> list[tuple[str, int]]:
    try:
        return [
            (topic, index) for index in range(len(clients.admin.describe_topic(topic).partitions))
        ]
    except errors.UnknownTopicOrPartitionError:
        _log.warning("topic %s does not exist, so it counts as empty", topic)
        return []
