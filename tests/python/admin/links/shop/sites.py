"""The two clusters of the shop, and the link between them."""

from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pabal
from pabal._protocol.records import Record
from pabal.admin._links import LinkError
from python.admin.links.shop.script import Setup

PATIENCE = 90.0  # Seconds, after which a wait has failed.
PASSWORD = "secret"
_CONFIG = {
    "auto.create.topics.enable": False,
    "log.cleaner.backoff.ms": 200,
    "log.retention.check.interval.ms": 200,
    "offsets.topic.num.partitions": 2,
    "share.coordinator.state.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
}


class Sites:
    """The shop runs at ``home``. ``other`` has the copies, or is the old source after a move."""

    def __init__(self, setup: Setup, stack: ExitStack) -> None:
        self.setup = setup
        self.stack = stack
        self.folder = Path(stack.enter_context(TemporaryDirectory()))
        self.home, self.other = self._start(setup.brokers), self._start(setup.other_brokers)
        self.link = self.other.link(self.home, groups=".*", acls=setup.is_secured, timeout=PATIENCE)

    def _start(self, brokers: int) -> pabal.Cluster:
        users = dict.fromkeys(["till", "billing"], PASSWORD)
        security = pabal.Security(tls=False, users=users, mechanism="PLAIN")
        cluster = pabal.Cluster(
            brokers,
            isolation="process",
            config=_CONFIG,
            security=security if self.setup.is_secured else None,
            timeout=PATIENCE,
        )
        return self.stack.enter_context(cluster)

    def user(self, name: str) -> str | None:
        return name if self.setup.is_secured else None

    def allow(self, user: str, operation: str, **resources: str) -> None:
        if self.setup.is_secured:
            self.home.allow(user, operation, **resources)

    def replace_other(self) -> None:
        """Starts an empty cluster, which has no link."""
        self.other = self._start(len(self.other.brokers))

    def swap(self) -> None:
        self.home, self.other = self.other, self.home

    def sync(self) -> None:
        self.despite_stops(lambda: self.link.wait_until_in_sync(timeout=PATIENCE))

    def despite_stops[T](self, operation: Callable[[], T]) -> T:
        """Runs an operation of the link, and ends the stops that have a known reason."""
        for _ in range(5):
            try:
                return operation()
            except LinkError:
                partitions = self.link.status(timeout=PATIENCE).partitions
                stopped = {one.topic for one in partitions if one.state == "stopped"}
                if gaps := {one for one in stopped if one == "clicks" or "-repartition" in one}:
                    self.link.resume(gaps, skip=True, timeout=PATIENCE)
                elif stopped == {"stock"} and self.setup.drops_tombstones:
                    self.link.resume(stopped, truncate=True, timeout=PATIENCE)
                else:
                    raise
        return operation()


def revive(cluster: pabal.Cluster) -> None:
    """Starts the brokers that are down, and waits for their replicas."""
    if not all(broker.is_running for broker in cluster.brokers):
        cluster.start(timeout=PATIENCE)
        cluster.wait_until_in_sync(timeout=PATIENCE)


def revive_if_needed(cluster: pabal.Cluster) -> None:
    """Leaves a broker down if the cluster works without it."""
    if 2 * sum(broker.is_running for broker in cluster.brokers) <= len(cluster.brokers):
        revive(cluster)


def records(cluster: pabal.Cluster, topic: str) -> list[Record]:
    """Returns the committed records of a topic, up to its first open transaction."""
    with cluster.consumer(isolation_level="read_committed") as consumer:
        consumer.assign([(topic, index) for index in range(cluster.topic(topic).partitions)])
        return list(consumer.read(timeout=PATIENCE))
