"""The settings to try, as tuning guides and published configurations have them.

Clients' settings have the names of the Java client. Each entry makes one change, which may take
several settings: a large record needs a higher limit in both the producer and the topic.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

Config = Mapping[str, str | int | bool]

KIB, MIB = 1 << 10, 1 << 20


@dataclass(frozen=True)
class Change:
    """What differs from the defaults, and the load under which that matters."""

    producer: Config = field(default_factory=dict)
    consumer: Config = field(default_factory=dict)
    topic: Config = field(default_factory=dict)
    broker: Config = field(default_factory=dict)  # Needs brokers of its own.
    replica_counts: tuple[int, ...] = (1, 3)
    partition_count: int = 6
    record_bytes: int = KIB
    has_keys: bool = False
    is_skewed: bool = False  # All records go to one partition, and the others are idle.
    has_tls: bool = False
    scale: float = 1  # Of the number of records, so that no row takes much longer than the others.

    @property
    def name(self) -> str:
        """All differences, such as ``consumer fetch.min.bytes=100000, one busy partition``."""
        usual = Change()
        parts = [
            " ".join([kind, *(f"{name}={as_text(value)}" for name, value in config.items())])
            for kind in ("producer", "consumer", "topic", "broker")
            if (config := getattr(self, kind))
        ]
        shape = {
            f"{self.partition_count} partitions": self.partition_count != usual.partition_count,
            f"records of {self.record_bytes:,} bytes": self.record_bytes != usual.record_bytes,
            "keys": self.has_keys,
            "one busy partition": self.is_skewed,
            "TLS": self.has_tls,
        }
        return ", ".join(parts + [text for text, differs in shape.items() if differs]) or "defaults"


def as_text(value: str | int | bool) -> str:
    """Returns a value as a properties file has it."""
    return str(value).lower() if isinstance(value, bool) else str(value)


CHANGES = (
    Change(),
    Change(partition_count=100, has_keys=True),
    Change(record_bytes=100, scale=2),
    Change(has_tls=True, replica_counts=(1,)),
    # Producers.
    Change(producer={"acks": 0, "enable.idempotence": False}),
    Change(producer={"acks": 1, "enable.idempotence": False}),
    Change(producer={"linger.ms": 0}),
    Change(producer={"linger.ms": 100}),
    Change(producer={"batch.size": 1}, scale=0.1),
    Change(producer={"batch.size": 16 * KIB}, scale=0.5),
    Change(
        producer={"batch.size": 1_000_000, "linger.ms": 1000}, partition_count=100, has_keys=True
    ),
    Change(
        producer={"buffer.memory": 4 * MIB, "linger.ms": 100}, partition_count=50, has_keys=True
    ),
    Change(producer={"max.in.flight.requests.per.connection": 1}),
    Change(producer={"compression.type": "gzip"}, scale=0.25),
    Change(producer={"compression.type": "snappy"}),
    Change(producer={"compression.type": "lz4"}),
    Change(producer={"compression.type": "zstd"}),
    Change(producer={"transactional.id": "cliffs"}, consumer={"isolation.level": "read_committed"}),
    Change(
        producer={"max.request.size": 10 * MIB},
        topic={"max.message.bytes": 10 * MIB},
        record_bytes=5 * MIB,
        scale=1 / 4000,
    ),
    # Consumers.
    Change(consumer={"fetch.min.bytes": 100_000}, topic={"segment.bytes": MIB}, is_skewed=True),
    Change(consumer={"fetch.min.bytes": MIB}, is_skewed=True),
    Change(consumer={"fetch.min.bytes": MIB}),
    Change(consumer={"fetch.max.wait.ms": 10}),
    Change(consumer={"fetch.max.bytes": MIB}),
    Change(consumer={"max.partition.fetch.bytes": 64 * KIB}),
    Change(
        producer={"batch.size": 128 * KIB},
        consumer={"max.partition.fetch.bytes": 32 * KIB},
        is_skewed=True,
    ),
    Change(consumer={"max.partition.fetch.bytes": 10 * MIB}),
    Change(consumer={"max.poll.records": 1}),
    Change(consumer={"enable.auto.commit": False}),
    # Topics.
    Change(topic={"segment.bytes": MIB}),
    Change(topic={"segment.ms": 100}),
    Change(topic={"index.interval.bytes": MIB}, producer={"batch.size": 16 * KIB}, scale=0.5),
    Change(topic={"flush.messages": 1}, scale=0.5),
    Change(topic={"flush.messages": 10}, producer={"batch.size": 16 * KIB}, scale=0.05),
    Change(topic={"flush.messages": 1000}),
    Change(topic={"flush.ms": 1000}),
    Change(topic={"compression.type": "gzip"}, scale=0.25),
    Change(topic={"compression.type": "lz4"}),
    Change(topic={"compression.type": "zstd"}),
    Change(topic={"compression.type": "uncompressed"}, producer={"compression.type": "lz4"}),
    Change(topic={"message.timestamp.type": "LogAppendTime"}),
    Change(topic={"cleanup.policy": "compact", "segment.bytes": 10 * MIB}, has_keys=True),
    # Brokers.
    Change(
        broker={"socket.send.buffer.bytes": MIB, "socket.receive.buffer.bytes": MIB},
        replica_counts=(1,),
    ),
    Change(broker={"num.replica.fetchers": 4}, replica_counts=(3,)),
    Change(broker={"replica.fetch.max.bytes": 10 * MIB}, replica_counts=(3,)),
    Change(
        broker={"replica.fetch.min.bytes": 64 * KIB, "replica.fetch.wait.max.ms": 50},
        replica_counts=(3,),
    ),
)
