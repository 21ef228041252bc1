"""A topic with one partition, beside a model of the records that were acknowledged.

One thread uses a topic, and its producer retries until each record is acknowledged. So the model
knows the outcome of every write.
"""

import random
from contextlib import ExitStack

import pabal

__all__ = ["PATIENCE", "ModelledTopic"]

PATIENCE = 180.0
_MILLISECONDS = int(PATIENCE * 1000)
_PRODUCER = {"linger_ms": 0, "max_block_ms": _MILLISECONDS, "delivery_timeout_ms": _MILLISECONDS}
_TRANSACTIONS = {"transaction_timeout_ms": 2 * _MILLISECONDS}


class ModelledTopic(ExitStack):
    """Creates the topic with a replica on each of three brokers. Its end closes the producer.

    A compacted topic is written in transactions, and gets tombstones.
    """

    def __init__(self, admin: pabal.Admin, servers: str, name: str, config: dict) -> None:
        super().__init__()
        self.name = name
        self.partition = (name, 0)
        self.records: dict[int, tuple[bytes, bytes | None]] = {}  # Keys and values by offset.
        self.start = 0  # The records before this offset were deleted on request.
        self._servers = servers
        self._expires = "retention.ms" in config
        self._is_compacted = config.get("cleanup.policy") == "compact"
        self._written_count = 0
        admin.create_topic(name, 1, 3, config=config)
        own = {"transactional_id": name, **_TRANSACTIONS} if self._is_compacted else {}
        self._producer = self.enter_context(pabal.Producer(servers, **_PRODUCER, **own))

    @property
    def end(self) -> int:
        return max(self.records, default=-1) + 1

    def write(self, choices: random.Random) -> None:
        """Sends a few records, and waits for their acknowledgements."""
        if self._is_compacted:
            self._producer.begin_transaction()
        records = [self._new_record(choices) for _ in range(choices.randint(1, 4))]
        sent = [self._producer.send(self.name, value, key=key) for key, value in records]
        offsets = [future.result(PATIENCE).offset for future in sent]
        assert offsets == sorted(set(offsets)) and offsets[0] >= self.end, f"{self.name}: {offsets}"
        if self._is_compacted and choices.random() < 0.3:
            self._producer.abort_transaction(timeout=PATIENCE)
            return
        if self._is_compacted:
            self._producer.commit_transaction(timeout=PATIENCE)
        self.records.update(zip(offsets, records, strict=True))

    def check(self, servers: str | None = None) -> None:
        """Compares the model with what a consumer reads, by default from the topic's cluster."""
        with pabal.Consumer(
            servers or self._servers,
            isolation_level="read_committed",
            auto_offset_reset="earliest",
            default_api_timeout_ms=_MILLISECONDS,
        ) as consumer:
            consumer.assign([self.partition])
            read = [*consumer.read({self.partition: range(self.end)}, timeout=PATIENCE)]
            # Retention may have deleted records until now.
            start = consumer.beginning_offsets(self.partition)[self.partition]
        found = {record.offset: (record.key, record.value) for record in read}
        assert [record.offset for record in read] == sorted(found), f"{self.name} is out of order"
        assert self._expires or start == self.start, f"{self.name} starts at {start}"
        wrong = [offset for offset in found if found[offset] != self.records.get(offset)]
        assert not wrong, f"{self.name} has records that were not acknowledged, at {wrong}"
        lost = sorted(offset for offset in self._lasting() - found.keys() if offset >= start)
        assert not lost, f"{self.name} has lost the acknowledged records at {lost}"

    def _lasting(self) -> set[int]:
        """The offsets of the records that compaction must keep. Tombstones stay for a day."""
        if not self._is_compacted:
            return set(self.records)
        return set({key: offset for offset, (key, _) in self.records.items()}.values())

    def _new_record(self, choices: random.Random) -> tuple[bytes, bytes | None]:
        self._written_count += 1
        key = b"%d" % choices.randrange(20)
        if self._is_compacted and choices.random() < 0.1:
            return key, None
        return key, b"%d " % self._written_count + choices.randbytes(choices.choice([10, 5000]))
