"""Empties a broker's disk or damages a record on it, so that users can watch the healing."""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from pabal._base.real_time import time_until
from pabal.cluster._broker import Broker
from pabal.cluster._quorum import MetadataQuorum
from pabal.errors import KafkaError
lazy from pabal._client import requests
lazy from pabal._client.requests import Client
lazy from pabal._protocol.data_files.batches import CorruptFileError, read_batches
lazy from pabal._protocol.partitions import TopicPartition
lazy from pabal.cluster._waiting import wait_until

__all__ = ["DiskFaults"]

_LEAST_CONTROLLERS = 3


class DiskFaults:
    """What `Broker.lose_disk` and `Broker.damage` do, which needs the rest of the cluster."""

    def __init__(
        self,
        admin: Callable[[], Client],
        quorum: MetadataQuorum,
        brokers: Callable[[], Sequence[Broker]],
    ) -> None:
        self._admin = admin
        self._quorum = quorum
        self._brokers = brokers

    def lose_disk(self, broker: Broker, deadline: float) -> None:
        """Kill the broker, empty its directories, and start it again if it was running."""
        self._admin()  # Raises if the cluster is closed, whose data may be meant to stay.
        controller_count = sum(other.is_controller for other in self._brokers())
        if broker.is_controller and controller_count < _LEAST_CONTROLLERS:
            raise RuntimeError(
                f"broker {broker.id} cannot lose its disk, because no majority of the controllers "
                "would keep the cluster's metadata: use Cluster(brokers=3)"
            )
        was_running = broker.is_running
        # A dynamic quorum knows its voters by the ids of their directories (KIP-853).
        rejoins = (
            was_running
            and self._quorum.has_dynamic_voters
            and broker.id in self._quorum.describe(deadline).voters
        )
        broker.kill()
        for directory in broker._log_directories():
            _empty(directory)
        if was_running:
            broker.start(timeout=time_until(deadline))
        if rejoins:
            self._quorum.remove_voter(broker, deadline)
            self._quorum.add_voter(broker, deadline)

    def damage(self, broker: Broker, topic: str, index: int, offset: int, deadline: float) -> None:
        """Flip a bit in a record's batch, and let a running broker come across it."""
        self._admin()
        partition = TopicPartition(topic, index)
        _last_byte(broker, partition, offset)  # A wrong argument must not stop the broker.
        was_running = broker.is_running
        # A broker does not check the bytes that it has just written.
        broker._stop(time_until(deadline))
        try:
            _flip(*_last_byte(broker, partition, offset))
        finally:
            if was_running:
                broker.start(timeout=time_until(deadline))
        if was_running:
            wait_until(
                lambda: self._has_reacted(broker, partition, offset, deadline),
                self._brokers(),
                what=f"'broker {broker.id} has found the damage'",
                timeout=time_until(deadline),
            )

    def _has_reacted(
        self, broker: Broker, partition: TopicPartition, offset: int, deadline: float
    ) -> bool:
        client = self._admin().within(time_until(deadline))
        with suppress(KafkaError):
            requests.batches.fetch(client, partition, offset, 1, replica=broker.id)
        log = requests.damage.logs_of(client, partition, [broker.id]).get(broker.id)
        if log is None or not log.damage:
            return log is not None and log.repair_count > 0
        # From here on, waiting for the in-sync replicas means waiting for the healing.
        state = requests.topics.describe(client, partition.topic).partitions[partition.partition]
        return broker.id not in state.isr or len(state.isr) == 1


def _empty(directory: Path) -> None:
    """Keeps the directory itself, which may be a mount point."""
    for path in directory.glob("*"):
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()


def _last_byte(broker: Broker, partition: TopicPartition, offset: int) -> tuple[Path, int]:
    """Returns the file and the position at which the batch with this offset ends."""
    name = f"{partition.topic}-{partition.partition}"
    segments = [path for root in broker._log_directories() for path in (root / name).glob("*.log")]
    if not segments:
        raise ValueError(f"broker {broker.id} has no replica of {name}")
    if segment := max((path for path in segments if int(path.stem) <= offset), default=None):
        with suppress(CorruptFileError):  # The last batch may be half written.
            for batch in read_batches(segment):
                if batch.base_offset <= offset <= batch.last_offset and batch.valid:
                    return segment, batch.position + batch.size - 1
    raise ValueError(f"broker {broker.id} has no intact record at offset {offset} of {name}")


def _flip(path: Path, position: int) -> None:
    with path.open("r+b") as file:
        file.seek(position)
        (byte,) = file.read(1)
        file.seek(position)
        file.write(bytes([byte ^ 1]))
