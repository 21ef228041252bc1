"""The part of `pabal.Admin` that describes transactions and producers (KIP-664)."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING, TypeVar

from pabal import errors, real_time
from pabal.admin_cluster import _time
from pabal.admin_security import SecurityAdmin
from pabal.arguments import items, text, topic_partitions
from pabal.descriptions import (
    ProducerState,
    TopicPartition,
    TransactionDescription,
    TransactionListing,
)
from pabal.duration import Duration
from pabal.errors import KafkaError

if TYPE_CHECKING:
    from pabal.admin_batches import Brokers

T = TypeVar("T")

OPEN_STATES = ("Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence")
_STATES = ("Empty", *OPEN_STATES, "CompleteCommit", "CompleteAbort", "Dead")
STATE_TOPIC = "__transaction_state"


class TransactionAdmin(SecurityAdmin):
    """A base of `pabal.Admin`, which opens the connection."""

    def list_transactions(
        self, *, states: Iterable[str] = (), timeout: Duration | None = None
    ) -> list[TransactionListing]:
        """Return the transactional ids that this user may describe, in alphabetical order.

        Parameters
        ----------
        states : iterable of str, optional
            Only those in these states, e.g. ``["Ongoing"]``.

        Raises
        ------
        pabal.errors.KafkaError
            If a coordinator does not answer, so that the list would be incomplete.

        Examples
        --------
        >>> admin.list_transactions(states=["Ongoing"])
        []
        """
        wanted = [text(state, "a state") for state in items(states, "states")]
        if unknown := [state for state in wanted if state not in _STATES]:
            raise ValueError(f"a state must be one of {', '.join(_STATES)}, not {unknown[0]!r}")
        found = self._repeat(lambda brokers, left: self._listed(brokers, wanted, left), timeout)
        return sorted(found, key=lambda one: one.id)

    def describe_transactions(
        self, transactional_ids: Iterable[str], *, timeout: Duration | None = None
    ) -> dict[str, TransactionDescription]:
        """Return the current or last transaction of each id.

        Raises
        ------
        pabal.errors.TransactionalIdNotFoundError
            If an id does not exist, or this user may not describe it.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> with cluster.producer(transactional_id="till") as till, till.transaction():
        ...     _ = till.send("orders", b"tea").result()
        ...     admin.describe_transactions(["till"])["till"].state
        'Ongoing'
        """
        given = items(transactional_ids, "transactional_ids")
        wanted = dict.fromkeys(text(one, "a transactional id") for one in given)

        def attempt(
            brokers: Brokers, left: float
        ) -> tuple[dict[str, TransactionDescription], list[KafkaError]]:
            # FindCoordinator would create __transaction_state; the lists name the coordinators too.
            listed, failures = self._listed(brokers, (), left)
            found, refusals = descriptions(brokers, [one for one in listed if one.id in wanted])
            if missing := [one for one in wanted if one not in found]:
                absent = errors.TransactionalIdNotFoundError(
                    f"there is no transactional id {missing[0]} that this user may describe"
                )
                return {}, refusals or failures or [absent]
            return {one: found[one] for one in wanted}, []

        return self._repeat(attempt, timeout)

    def describe_producers(
        self, partitions: Iterable[tuple[str, int]], *, timeout: Duration | None = None
    ) -> dict[TopicPartition, tuple[ProducerState, ...]]:
        """Return the producers that the leader of each partition remembers. Needs READ on it.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such partition.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.describe_producers([("orders", 0)])
        {TopicPartition(topic='orders', partition=0): ()}
        """
        from pabal.admin_batches import current_leaders

        wanted = [TopicPartition(*one) for one in topic_partitions(partitions)]

        def attempt(
            brokers: Brokers, left: float
        ) -> tuple[dict[TopicPartition, tuple[ProducerState, ...]], list[KafkaError]]:
            leaders = current_leaders(self._core, left)
            for topic, index in wanted:
                if (topic, index) not in leaders:
                    count = len(self._core.describe_topic(topic, left).partitions)
                    message = f"{topic} has no partition {index}; it has {count}"
                    raise errors.UnknownTopicOrPartitionError(message)
            found, failures = producers(brokers, {one: leaders[one] for one in wanted})
            return dict(sorted(found.items())), [
                type(error)(f"{topic}-{index}: {error}")
                for (topic, index), error in failures.items()
            ]

        return self._repeat(attempt, timeout)

    def _listed(
        self, brokers: Brokers, states: Collection[str], left: float
    ) -> tuple[list[TransactionListing], list[KafkaError]]:
        running = [one for one, *_ in self._core.describe_cluster(timeout=left)[2]]
        found, failures = listings(brokers, running, states)
        try:
            partitions = self._core.describe_topic(STATE_TOPIC, left).partitions
        except (errors.UnknownTopicOrPartitionError, errors.TopicAuthorizationFailedError):
            partitions = []
        if any(leader < 0 for _, leader, *_ in partitions):
            message = f"a partition of {STATE_TOPIC} has no leader"
            failures.append(errors.CoordinatorNotAvailableError(message))
        return found, failures

    def _repeat(
        self,
        attempt: Callable[[Brokers, float], tuple[T, list[KafkaError]]],
        timeout: Duration | None,
    ) -> T:
        """Returns the first result without errors. Only those that may pass are waited out."""
        from pabal.admin_batches import Brokers

        failures: list[KafkaError] = []
        for left in real_time.attempts(real_time.monotonic() + self._limit(timeout), 0.01, 0.1):
            found, failures = attempt(Brokers(self._core, left / 2), left)
            if not failures:
                return found
            for error in failures:
                if not isinstance(error, errors.RetriableError | errors.BrokerNotAvailableError):
                    raise error
        raise failures[0]


def listings(
    brokers: Brokers, running: Iterable[int], states: Collection[str]
) -> tuple[list[TransactionListing], list[KafkaError]]:
    """Return the ids in these states, or all, and the errors of the brokers that list none."""
    found: dict[str, TransactionListing] = {}
    failures = []
    requests = {one: {"stateFilters": list(states)} for one in running}
    for broker, answer in brokers.ask_each("ListTransactions:all", requests):
        if isinstance(answer, KafkaError):
            failures.append(answer)
            continue
        for one in answer["transactionStates"]:
            name, state = one["transactionalId"], one["transactionState"]
            found[name] = TransactionListing(name, state, one["producerId"], broker)
    return list(found.values()), failures


def descriptions(
    brokers: Brokers, listed: Iterable[TransactionListing]
) -> tuple[dict[str, TransactionDescription], list[KafkaError]]:
    """Return these transactions by id, and the errors for those that are missing."""
    requests: dict[int, dict[str, list[str]]] = {}
    for listing in listed:
        request = requests.setdefault(listing.coordinator, {"transactionalIds": []})
        request["transactionalIds"].append(listing.id)
    found, failures = {}, []
    for broker, answer in brokers.ask_each("DescribeTransactions", requests):
        if isinstance(answer, KafkaError):
            failures.append(answer)
            continue
        for one in answer["transactionStates"]:
            name = one["transactionalId"]
            if error := brokers.error_of(one, f"transactional id {name}"):
                failures.append(error)
                continue
            places = [(t["topic"], index) for t in one["topics"] for index in t["partitions"]]
            found[name] = TransactionDescription(
                name,
                one["transactionState"],
                one["producerId"],
                broker,
                one["producerEpoch"],
                one["transactionTimeoutMs"],
                _time(one["transactionStartTimeMs"]),
                tuple(TopicPartition(*place) for place in sorted(places)),
            )
    return found, failures


def producers(
    brokers: Brokers, leaders: Mapping[TopicPartition, int]
) -> tuple[dict[TopicPartition, tuple[ProducerState, ...]], dict[TopicPartition, KafkaError]]:
    """Return the producers of each partition, and the errors of the other partitions."""
    parts, failures = brokers.ask_leaders(
        "DescribeProducers",
        leaders,
        lambda led: {"topics": [{"name": t, "partitionIndexes": list(p)} for t, p in led.items()]},
        "READ",
    )
    return {
        place: tuple(
            ProducerState(
                one["producerId"],
                one["producerEpoch"],
                one["lastSequence"],
                one["lastTimestamp"],
                None if one["currentTxnStartOffset"] < 0 else one["currentTxnStartOffset"],
            )
            for one in sorted(part["activeProducers"], key=lambda one: one["producerId"])
        )
        for place, part in parts.items()
    }, failures
