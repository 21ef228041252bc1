"""A topic that librdkafka writes and reads, beside a plain list of what was acknowledged."""

import time
from contextlib import closing

import confluent_kafka

PATIENCE = 60.0
CLIENT = {
    "log_level": 0,
    "enable.sparse.connections": False,
    "reconnect.backoff.max.ms": 200,
    "retry.backoff.max.ms": 200,
    "topic.metadata.refresh.interval.ms": 1000,
}


class Ledger:
    """``expected`` has the offset, key and value of each committed record, by partition."""

    def __init__(self, servers, topic, partitions=1, *, transactional=False):
        self.topic = topic
        self.expected = [[] for _ in range(partitions)]
        self.client = {**CLIENT, "bootstrap.servers": servers}
        self._transactional = transactional
        self._written_count = 0
        own = {"transactional.id": topic} if transactional else {"enable.idempotence": True}
        self._producer = confluent_kafka.Producer(self.client | own)
        self._producer.list_topics(topic, PATIENCE)
        if transactional:
            self._producer.init_transactions(PATIENCE)

    def write(self, keys=(None, None), *, deleted=(), aborts=False, size=0):
        """Sends a record for each key to every partition, and waits for the acknowledgements."""
        reports = []
        if self._transactional:
            self._producer.begin_transaction()
        for index in range(len(self.expected)):
            for key in (*keys, *deleted):
                self._written_count += 1
                value = None if key in deleted else b"record %*d" % (size, self._written_count)
                self._producer.produce(
                    self.topic, value, key, index, lambda *report: reports.append(report)
                )
        assert self._producer.flush(PATIENCE) == 0
        assert [error for error, _ in reports if error] == []
        if aborts:
            self._producer.abort_transaction(PATIENCE)
            return
        if self._transactional:
            self._producer.commit_transaction(PATIENCE)
        for _, record in reports:
            self.expected[record.partition()].append(_entry(record))

    def values(self, partition=0):
        return [value for _, _, value in self.expected[partition]]

    def consumer(self, group="readers"):
        """By default, librdkafka reads committed records and verifies no checksum."""
        own = {
            "group.id": group,
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "auto.offset.reset": "error",
            "fetch.wait.max.ms": 10,
            "fetch.error.backoff.ms": 50,
        }
        return closing(confluent_kafka.Consumer(self.client | own))

    def read(self, start=confluent_kafka.OFFSET_BEGINNING):
        """Returns what a consumer gets, in the form of ``expected``. Raises its first error."""
        found = [[] for _ in self.expected]
        unread = set(range(len(found)))
        deadline = time.monotonic() + PATIENCE
        with self.consumer() as consumer:
            consumer.assign([confluent_kafka.TopicPartition(self.topic, i, start) for i in unread])
            while unread:
                assert time.monotonic() < deadline, f"no end in partitions {sorted(unread)}"
                for record in consumer.consume(10_000, 0.02):
                    if not record.error():
                        found[record.partition()].append(_entry(record))
                    elif record.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
                        unread.discard(record.partition())
                    else:
                        raise confluent_kafka.KafkaException(record.error(), record.partition())
        return found

    def commit(self, offset):
        with self.consumer() as consumer:
            position = confluent_kafka.TopicPartition(self.topic, 0, offset)
            consumer.commit(offsets=[position], asynchronous=False)

    def committed(self):
        with self.consumer() as consumer:
            partition = confluent_kafka.TopicPartition(self.topic, 0)
            return consumer.committed([partition], PATIENCE)[0].offset


def _entry(record):
    return record.offset(), record.key(), record.value()
