"""The setting max.decompressed.message.bytes, with pabal's broker and with Kafka's."""

from __future__ import annotations

import pytest
from pabal.errors import InvalidRecordError

import pabal


def test_it_limits_each_compressed_record(servers: str) -> None:
    topic = "limited-when-decompressed"
    with pabal.Admin(servers) as admin:
        admin.create_topic(topic, 1, config={"max.decompressed.message.bytes": 50})
    fits = bytes(44)  # The other fields of such a record take six bytes.
    with pabal.Producer(servers, compression_type="gzip") as producer:
        producer.send_many(topic, [fits] * 3, timestamps=[1] * 3).result(30)
        producer.send(topic, fits + b"!")
        with pytest.raises(InvalidRecordError):
            producer.flush(30)
    with pabal.Producer(servers, compression_type="none") as producer:
        assert producer.send(topic, fits * 100).result(30).offset == 3
