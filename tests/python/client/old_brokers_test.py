"""pabal's producer and consumer with old releases of Apache Kafka."""

from __future__ import annotations

import socketserver
import struct
import threading
from collections.abc import Iterator
from typing import Any

import pytest

import pabal
from pabal import errors
from support.clients_world import PATIENCE, fresh, read
from support.old_kafka import OldKafka


def reader(broker: OldKafka, *topics: str, **config: Any) -> pabal.Consumer:
    return pabal.Consumer(
        *topics, bootstrap_servers=broker.bootstrap_servers, auto_offset_reset="earliest", **config
    )


@pytest.mark.reference
@pytest.mark.parametrize("compression", ["none", "gzip", "snappy", "lz4", "zstd"])
def test_records_come_back(old_kafka: OldKafka, compression: Any) -> None:
    topic = fresh()
    with pabal.Producer(old_kafka.bootstrap_servers, compression=compression) as producer:
        sent = producer.send(topic, b"tea", key=b"ann", headers={"cups": b"2"}).result(PATIENCE)
    with reader(old_kafka, topic) as consumer:
        consumer.seek_to_time(sent.timestamp)
        (record,) = read(consumer, 1)
    assert (record.key, record.value, record.headers) == (b"ann", b"tea", [("cups", b"2")])


@pytest.mark.reference
@pytest.mark.parametrize("by_pattern", [False, True])
@pytest.mark.parametrize(
    "config",
    [{}, {"partition_assignment_strategy": "cooperative-sticky", "group_instance_id": "one"}],
)
def test_a_group_reads_and_commits_all_its_topics(
    old_kafka: OldKafka, by_pattern: bool, config: dict[str, str]
) -> None:
    group = fresh()
    topics = [f"{group}-{number}" for number in range(3)]
    with pabal.Producer(old_kafka.bootstrap_servers) as producer:
        for topic in topics:
            producer.send(topic, b"tea")
    with reader(old_kafka, group=group, **config) as consumer:
        if by_pattern:
            consumer.subscribe(pattern=f"{group}-.*")
        else:
            consumer.subscribe(topics)
        assert sorted(record.topic for record in read(consumer, 3)) == topics
        consumer.commit()
        assert [consumer.committed((topic, 0)).offset for topic in topics] == [1, 1, 1]


@pytest.mark.reference
def test_the_consumer_protocol_is_refused_with_a_way_out(old_kafka: OldKafka) -> None:
    with (
        reader(old_kafka, fresh(), group=fresh(), group_protocol="consumer") as consumer,
        pytest.raises(errors.UnsupportedVersionError, match='group_protocol="classic"'),
    ):
        consumer.poll(PATIENCE)


class Kafka23(socketserver.StreamRequestHandler):
    """Refuses ApiVersions 3 as Kafka 2.3 does: in version 0, with an empty list of APIs."""

    def handle(self) -> None:
        if request := self.rfile.read(int.from_bytes(self.rfile.read(4), "big")):
            self.wfile.write(struct.pack(">i4shi", 10, request[4:8], 35, 0))


@pytest.fixture
def too_old() -> Iterator[str]:
    with socketserver.TCPServer(("127.0.0.1", 0), Kafka23) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def test_all_clients_say_that_a_broker_is_too_old(too_old: str) -> None:
    with (
        pabal.Producer(too_old) as producer,
        pabal.Admin(too_old) as admin,
        pabal.Consumer("orders", bootstrap_servers=too_old, group="kitchen") as member,
    ):
        for call in (
            lambda: producer.send("orders", b"tea"),
            lambda: member.poll(PATIENCE),
            lambda: pabal.Consumer("orders", bootstrap_servers=too_old),
            admin.list_topics,
        ):
            with pytest.raises(errors.KafkaError, match=r"too old: .* Kafka 2\.5 or newer"):
                call()
