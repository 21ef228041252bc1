"""A topic of a cluster, and the state of its partitions."""

from __future__ import annotations

import html
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from pabal import _requests
from pabal._base.arguments import INT32, LOG_END, LOG_START, Connected, whole
from pabal._base.duration import Duration, seconds
from pabal._requests import Client
from pabal.descriptions import PartitionState
from pabal.display import html_table

if TYPE_CHECKING:
    from pabal.cluster.broker import Broker
    from pabal.search import Found
    from pabal.streams import Expr

__all__ = ["PartitionState", "Topic"]


class Topic(Connected):
    """A topic of a cluster.

    Examples
    --------
    >>> topic = cluster.create_topic("orders", partitions=2)
    >>> topic.name, topic.partitions, topic.partition(1).leader
    ('orders', 2, 0)
    """

    def __init__(
        self,
        admin: Callable[[], Client],
        broker: Callable[[int], Broker],
        name: str,
        topic_id: str,
        login: Callable[[dict[str, Any]], dict[str, Any]] = dict,
    ) -> None:
        self._login = login
        self._admin = admin
        self._broker = broker
        self._name = name
        self._id = topic_id

    @property
    def name(self) -> str:
        """The topic's name."""
        return self._name

    @property
    def id(self) -> str:
        """The topic's id. A topic that is deleted and created again gets a new one."""
        return self._id

    @property
    def partitions(self) -> int:
        """The current number of partitions."""
        return len(self.describe())

    def partition(self, index: int) -> PartitionState:
        """The current state of partition ``index``.

        Raises
        ------
        IndexError
            If the topic has no such partition.
        """
        wanted = whole(index, "a partition's number", -INT32, INT32)
        states = self.describe()
        for state in states:
            if state.index == wanted:
                return state
        raise IndexError(f"{self._name} has no partition {wanted}; it has {len(states)}")

    def describe(self, *, timeout: Duration = 30.0) -> tuple[PartitionState, ...]:
        """The current state of all partitions, in order."""
        admin = self._admin().within(seconds(timeout, "timeout"))
        return _requests.topics.describe(admin, self._name).partitions

    def leader(self, partition: int = 0) -> Broker:
        """The broker that leads a partition.

        Raises
        ------
        IndexError
            If the topic has no such partition, or the partition has no leader.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders", partitions=6)
        ...     orders.leader(5).kill()
        """
        leader = self.partition(partition).leader
        if leader < 0:
            raise IndexError(f"{self._name}-{partition} has no leader")
        return self._broker(leader)

    def offsets(self, *, timeout: Duration = 30.0) -> tuple[tuple[int, int], ...]:
        """The log start offset and the log end offset of each partition.

        Examples
        --------
        >>> cluster.create_topic("orders", partitions=2).offsets()
        ((0, 0), (0, 0))
        """
        admin = self._admin().within(seconds(timeout, "timeout"))
        starts = _requests.offsets.of_topic(admin, self._name, LOG_START)
        ends = _requests.offsets.of_topic(admin, self._name, LOG_END, starts)
        return tuple(zip(starts.values(), ends.values(), strict=True))

    def search(
        self, where: str | Expr | None = None, *, limit: int | None = 20, **options: Any
    ) -> Found:
        """The newest records that match a filter, as a list with a ``report``.

        `pabal.search.Search` lists the other options, such as ``order``, ``start`` and ``key``.

        Examples
        --------
        >>> producer.send_many("orders", [b'{"amount": 80}', b'{"amount": 120}']).result()
        2
        >>> [record.value for record in cluster.topic("orders").search("amount > 100")]
        [b'{"amount": 120}']
        """
        from pabal.search import search

        return search(topic=self._name, where=where, limit=limit, **self._login(options))

    def add_partitions(self, total: int, *, timeout: Duration = 30.0) -> None:
        """Raise the number of partitions to ``total``, and return when each has a leader.

        Existing records stay where they are, but keys are spread over the new number of
        partitions: see `pabal.explore`.

        Raises
        ------
        pabal.errors.InvalidPartitionsError
            If the topic has that many partitions already.
        """
        admin = self._admin().within(seconds(timeout, "timeout"))
        _requests.topics.add_partitions(admin, self._name, whole(total, "total", -INT32, INT32))

    def delete(self, *, timeout: Duration = 30.0) -> None:
        """Delete the topic with all its records."""
        _requests.topics.delete(self._admin().within(seconds(timeout, "timeout")), self._name)

    def __repr__(self) -> str:
        return f"<pabal.Topic {self._name!r} id={self._id}>"

    def _repr_html_(self) -> str:
        from pabal.errors import PabalError

        try:
            partitions = zip(self.describe(timeout=1), self.offsets(timeout=1), strict=True)
        except (PabalError, RuntimeError) as error:  # A topic can be shown while brokers are down.
            return f"<b>{html.escape(self._name)}</b>: {html.escape(str(error))}"
        return html_table(
            self._name,
            ("partition", "leader", "replicas", "in sync", "log start", "log end"),
            [
                (state.index, state.leader, _ids(state.replicas), _ids(state.isr), start, end)
                for state, (start, end) in partitions
            ],
        )


def _ids(brokers: tuple[int, ...]) -> str:
    return ", ".join(map(str, brokers))
