"""Describes transactions and producers (KIP-664), and fences producers."""

from collections.abc import Collection, Iterable, Mapping

from pabal import errors
from pabal._base.real_time import monotonic
from pabal._client.requests import cluster, topics
from pabal._client.requests.client import Client
from pabal._client.requests.patience import Attempt
from pabal._client.requests.results import Message, Results, time_of
from pabal._client.requests.routes import (
    BROKER,
    LEADER,
    TRANSACTION_COORDINATOR,
    ask_leaders,
    of_broker,
    of_partition,
)
from pabal._client.requests.sending import UNREACHABLE, Api, ask, attempts, send
from pabal._protocol.descriptions import ProducerState, TransactionDescription, TransactionListing
from pabal._protocol.partitions import TopicPartition
from pabal.errors import KafkaError

__all__ = [
    "OPEN_STATES",
    "STATES",
    "STATE_TOPIC",
    "describe",
    "describe_each",
    "fence",
    "list_all",
    "list_by_broker",
    "producers",
]

OPEN_STATES = ("Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence")
STATES = ("Empty", *OPEN_STATES, "CompleteCommit", "CompleteAbort", "Dead")
STATE_TOPIC = "__transaction_state"

_LIST = Api("ListTransactions", "listing transactions", "3.0", route=BROKER, explain=of_broker)
_LIST_BY_AGE = _LIST._replace(
    feature="listing transactions by their age", release="3.8", lowest_version=1
)
_DESCRIBE = Api(
    "DescribeTransactions",
    "describing transactions",
    "3.0",
    route=TRANSACTION_COORDINATOR,
    explain=lambda name, error: type(error)(f"transactional id {name}: {error}"),
)
_PRODUCERS = Api(
    "DescribeProducers",
    "describing producers",
    "2.8",
    "READ",
    LEADER,
    passing=(errors.LeaderNotAvailableError,),
    explain=of_partition,
)
_FENCE = Api(
    "InitProducerId",
    "fencing producers",
    "0.11",
    "WRITE",
    TRANSACTION_COORDINATOR,
    passing=(errors.ConcurrentTransactionsError,),
)


def list_by_broker(
    client: Client, brokers: Iterable[int], states: Collection[str] = (), *, older_than_ms: int = -1
) -> Results[int, list[TransactionListing]]:
    """Return the transactional ids that each broker coordinates, in these states or in any."""
    request = {"stateFilters": list(states), "durationFilter": older_than_ms}
    return ask(
        client, _LIST if older_than_ms < 0 else _LIST_BY_AGE, brokers, lambda _: request
    ).map_items(
        lambda broker, response: [
            TransactionListing(
                one["transactionalId"], one["transactionState"], one["producerId"], broker
            )
            for one in response["transactionStates"]
        ]
    )


def list_all(
    client: Client, states: Collection[str] = (), *, older_than_ms: int = -1
) -> list[TransactionListing]:
    """Return the same of all brokers, in the order of the ids. Raise if any may be missing."""
    listed = _listed(client.within(), states, older_than_ms)
    return [listed[name] for name in sorted(listed)]


def describe(client: Client, names: Collection[str]) -> dict[str, TransactionDescription]:
    """Return the current or last transaction of each transactional id."""
    client = client.within()
    # FindCoordinator would create STATE_TOPIC; the lists name the coordinators too.
    listed = _listed(client, enough=set(names))
    for name in names:
        if name not in listed:
            raise errors.TransactionalIdNotFoundError(
                f"there is no transactional id {name} that this user may describe"
            )
    found = describe_each(client, [listed[name] for name in names]).all()
    return {name: found[name] for name in names}


def describe_each(
    client: Client, listed: Iterable[TransactionListing]
) -> Results[str, TransactionDescription]:
    """Return the same for ids that were listed."""
    coordinators = {one.id: one.coordinator for one in listed}
    results = ask(
        client,
        _DESCRIBE,
        coordinators,
        lambda own: {"transactionalIds": own},
        lambda response, _: [
            (one["transactionalId"], one) for one in response["transactionStates"]
        ],
        known=coordinators,
    )
    return results.map_items(lambda name, one: _description(one, results.brokers[name]))


def producers(
    client: Client,
    partitions: Iterable[TopicPartition],
    leaders: Mapping[TopicPartition, int] | None = None,
) -> Results[TopicPartition, tuple[ProducerState, ...]]:
    """Return the producers that the leader of each partition remembers."""

    def request(led: dict[str, list[int]]) -> Message:
        return {"topics": [{"name": name, "partitionIndexes": own} for name, own in led.items()]}

    return ask_leaders(client, _PRODUCERS, partitions, request, leaders).map(
        lambda part: tuple(
            ProducerState(
                one["producerId"],
                one["producerEpoch"],
                one["lastSequence"],
                one["lastTimestamp"],
                None if one["currentTxnStartOffset"] < 0 else one["currentTxnStartOffset"],
            )
            for one in sorted(part["activeProducers"], key=lambda one: one["producerId"])
        )
    )


def fence(client: Client, name: str) -> None:
    """Fence the producer of a transactional id, and return when its transaction is aborted."""
    send(client, _FENCE, {"transactionalId": name, "transactionTimeoutMs": 1}, name)


def _listed(
    client: Client,
    states: Collection[str] = (),
    older_than_ms: int = -1,
    enough: set[str] | None = None,
) -> dict[str, TransactionListing]:
    """A broker that fails hands its ids to those that have answered, so all are asked again."""
    failures: list[KafkaError] = []
    since = monotonic() if client.outlasts_freezes else None
    for _ in attempts(client):
        is_leaderless = topics.leaderless_replicas(client, STATE_TOPIC)
        brokers = cluster.running_brokers(client)
        once = client.without_retries(Attempt(client.left, since).seconds)
        results = list_by_broker(once, brokers, states, older_than_ms=older_than_ms)
        found = results.all(errors.RetriableError, *UNREACHABLE)
        listed = {one.id: one for own in found.values() for one in own}
        failures = list(results.errors.values())
        if is_leaderless:
            message = f"a partition of {STATE_TOPIC} has no leader"
            failures.append(errors.CoordinatorNotAvailableError(message))
        if not failures or (enough is not None and enough <= listed.keys()):
            return listed
    raise failures[0]


def _description(one: Message, coordinator: int) -> TransactionDescription:
    partitions = [TopicPartition(t["topic"], at) for t in one["topics"] for at in t["partitions"]]
    return TransactionDescription(
        one["transactionalId"],
        one["transactionState"],
        one["producerId"],
        coordinator,
        one["producerEpoch"],
        one["transactionTimeoutMs"],
        time_of(one["transactionStartTimeMs"]),
        tuple(sorted(partitions)),
    )
