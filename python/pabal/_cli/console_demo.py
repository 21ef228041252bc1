"""The cluster of ``pabal console --demo``: an airport with a few things wrong, on purpose.

Each client has a thread, and is replaced after an error, because the viewer breaks the cluster.
"""

import itertools
import json
import logging
import random
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from pabal._cli.demo_flights import Flight, flight_schemas, sample_flights
from pabal.cluster._cluster import Cluster, parts_of
from pabal.errors import PabalError
from pabal.registry._client import RegistryClient
from pabal.streams import Streams, col, record
lazy from pabal._client.settings import PartitionerName
lazy from pabal._console import Console

__all__ = ["Airport", "airport"]

_MIB = 1 << 20
_TICK = 0.5  # Seconds between two steps of a client.
_FLIGHTS_PER_TICK = 10
_EARLIER_FLIGHTS = 3000
_BRIEF = 0.5  # Seconds that a client waits for brokers that may be down.
_PARTITIONS = {"flights": 6, "arrivals": 4, "rebookings": 2}
# Small segments and a limit for each partition keep the disk's use bounded.
_CONFIG = {
    "auto.create.topics.enable": False,
    "group.initial.rebalance.delay.ms": 0,
    "group.streams.initial.rebalance.delay.ms": 0,
    "log.cleaner.backoff.ms": 300_000,  # A jump of the clock takes a step for each round.
    "log.cleaner.dedupe.buffer.size": 4 * _MIB,
    "log.retention.bytes": 2 * _MIB,
    "log.retention.hours": 6,
    "log.roll.ms": 600_000,
    "log.segment.bytes": _MIB,
    **{
        f"{topic}.{name}": value
        for topic in ("offsets.topic", "share.coordinator.state.topic", "transaction.state.log")
        for name, value in (("num.partitions", 3), ("segment.bytes", _MIB))
    },
}

Role = Callable[[Cluster, threading.Event], None]


@dataclass(frozen=True)
class Airport:
    """The running demonstration. ``origin`` says where its flights come from."""

    cluster: Cluster
    registry: str
    origin: str

    def console(self, **options: Any) -> Console:
        """Return a console of the cluster and its registry."""
        return self.cluster.console(registry=self.registry, **options)


@dataclass
class _Departure:
    dep_delay: int | None


@contextmanager
def airport() -> Iterator[Airport]:
    """Run three brokers and their clients. Meanwhile, only the console's own messages are logged.

    Examples
    --------
    >>> with airport() as demo:
    ...     demo.cluster.topic("flights").partitions
    6
    """
    flights, origin = sample_flights()
    late = [one for one in flights if one["dep_delay"] is None or one["dep_delay"] > 60]
    random.Random(0).shuffle(late)  # The source lists cancelled flights at the end of each day.
    roles: list[Role] = [
        partial(_send, "flights", flights, "carrier", _FLIGHTS_PER_TICK, "sticky"),
        # Two partitioners put the same key into different partitions.
        partial(_send, "arrivals", flights[0::2], "dest", 2, "sticky"),
        partial(_send, "arrivals", flights[1::2], "dest", 2, "librdkafka"),
        partial(_send, "rebookings", late, "carrier", 1, "round_robin"),
        partial(_read, "departure-board", ("flights", "arrivals"), 1000),
        partial(_read, "billing", ("flights",), _FLIGHTS_PER_TICK * 7 // 10),
        _rebook,
        _sum_up_delays,
        _store_delays,
    ]
    with ExitStack() as stack:
        stack.enter_context(_quiet_clients())
        cluster = stack.enter_context(Cluster(brokers=3, config=_CONFIG))
        _prepare(cluster, flights)
        registry = cluster.registry()
        for schema in flight_schemas():
            RegistryClient(registry.url).register("flights-value", schema, schema_type="JSON")
        ended = threading.Event()
        for role in roles:
            thread = threading.Thread(target=_play, args=(role, cluster, ended), daemon=True)
            thread.start()
            stack.callback(thread.join)
        stack.callback(_repair, cluster)
        stack.callback(ended.set)
        yield Airport(cluster, registry.url, origin)


@contextmanager
def _quiet_clients() -> Iterator[None]:
    """Clients warn about every outage and dead letter, which here are the purpose."""
    everything, console = logging.getLogger("pabal"), logging.getLogger("pabal.console")
    levels = everything.level, console.level
    console.setLevel(console.getEffectiveLevel())
    everything.setLevel(logging.CRITICAL)
    try:
        yield
    finally:
        everything.setLevel(levels[0])
        console.setLevel(levels[1])


def _prepare(cluster: Cluster, flights: Sequence[Flight]) -> None:
    """Creates the topics with a past, and a group without members, which can be reset."""
    for topic, partitions in _PARTITIONS.items():
        cluster.create_topic(topic, partitions=partitions)
    now, gap = cluster.clock.timestamp(), int(_TICK * 1000 / _FLIGHTS_PER_TICK)
    with cluster.producer() as producer:
        for index in range(-_EARLIER_FLIGHTS, 0):
            value, key = _json(flights[index]), flights[index]["carrier"]
            producer.send("flights", value, key=key, timestamp=now + index * gap)
    with cluster.admin() as admin:
        ends = admin.list_offsets("flights")
        admin.alter_group_offsets("nightly-report", {at: (ends[at] or 0) // 2 for at in ends})


def _repair(cluster: Cluster) -> None:
    """Without brokers, the clients would end only after their time-outs."""
    with suppress(PabalError, TimeoutError, RuntimeError):
        parts_of(cluster).repair()


def _json(flight: Flight) -> str:
    return json.dumps(flight, separators=(",", ":"))


def _play(role: Role, cluster: Cluster, ended: threading.Event) -> None:
    while not ended.is_set():
        with suppress(PabalError, OSError, TimeoutError):
            role(cluster, ended)
        ended.wait(2 * _TICK)


def _send(
    topic: str,
    flights: Sequence[Flight],
    key: str,
    count: int,
    partitioner: PartitionerName,
    cluster: Cluster,
    ended: threading.Event,
) -> None:
    producer = cluster.producer(partitioner=partitioner, max_block_ms=1000, buffer_memory=2 * _MIB)
    coming = itertools.cycle(flights)
    try:
        while not ended.wait(_TICK):
            for flight in itertools.islice(coming, count):
                producer.send(topic, _json(flight), key=flight[key])
    finally:
        producer.close(_BRIEF)


def _read(
    group: str, topics: Sequence[str], count: int, cluster: Cluster, ended: threading.Event
) -> None:
    consumer = cluster.consumer(
        *topics,
        group_id=group,
        client_id=group,
        auto_commit_interval_ms=_TICK * 1000,
        auto_offset_reset="earliest",
    )
    try:
        while not ended.wait(_TICK):
            consumer.poll(0, count)
    finally:
        consumer.close(_BRIEF)


def _rebook(cluster: Cluster, ended: threading.Event) -> None:
    """Long delays take a second try, and cancelled flights end as dead letters."""
    queue = cluster.queue(
        "rebookings", group="rebookers", tries=3, retry_delay=3, dead_letters=True
    )
    try:
        while not ended.is_set():
            for job in queue.poll(_TICK):
                with suppress(LookupError, ValueError, TypeError), job:
                    delay = json.loads(job.value)["dep_delay"]
                    if delay is None or (delay > 100 and job.delivery_count == 1):
                        raise LookupError("no later flight has a free seat")
    finally:
        queue.close(_BRIEF)


def _sum_up_delays(cluster: Cluster, ended: threading.Event) -> None:
    program = Streams("delays")
    flights = program.stream("flights", _Departure)
    by_carrier = flights.group_by(carrier=record.key)
    minutes = col("dep_delay")
    sums = by_carrier.agg(flights=minutes.len(), mean_delay=minutes.mean(), name="mean")
    sums.to("carrier-delays")
    running = program.start(cluster, commit_interval_ms=2000, memory=64 * _MIB)
    try:
        while running.state != "failed" and not ended.wait(4 * _TICK):
            pass
    finally:
        running.stop(_BRIEF)


def _store_delays(cluster: Cluster, ended: threading.Event) -> None:
    sink = {"class": "sqlite-sink", "path": str(cluster.data_dir / "delays.db")}
    with cluster.worker() as worker:
        worker.create("delays-to-sqlite", sink, topics=["carrier-delays"])
        ended.wait()
