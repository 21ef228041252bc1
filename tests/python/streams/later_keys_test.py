"""Keys that a topic gets after the start are checked, and outputs follow their topics' hash."""

from dataclasses import dataclass
from uuid import uuid4

import pytest

import pabal
from pabal.serializers import key_like
from pabal.streams import StreamsError, col
from pabal.streams._building import key_schemas
from python.streams.live import BROKERS, PATIENCE


@dataclass
class Row:
    n: int


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        yield started


@pytest.fixture
def program(cluster):
    return cluster.streams(uuid4().hex, application_server="off")


def send(cluster, topic, key, partition=None):
    with cluster.producer() as producer:
        producer.send(topic.name, b'{"n": 1}', key=key, partition=partition)


@pytest.mark.parametrize("other", [b"1", b'{"id": 1}', b'{"code":1}', b'{"id":1}'])
def test_a_join_of_two_empty_topics_matches_or_stops(cluster, program, other):
    left, right, out = (cluster.create_topic(uuid4().hex, partitions=3) for _ in range(3))
    program.table(left.name, Row).join(program.table(right.name, Row)).to(out.name)
    running = program.start()
    send(cluster, left, b'{"id":1}')
    running.wait_until_caught_up(PATIENCE)
    send(cluster, right, other)
    if other == b'{"id":1}':
        running.wait_until_caught_up(PATIENCE)
        assert len(out.read(latest=True)) == 1
    else:
        with pytest.raises(StreamsError, match="both sides with key="):
            running.wait(PATIENCE)
    running.stop()


def test_two_spellings_in_two_partitions_stop_a_program(cluster, program):
    topic = cluster.create_topic(uuid4().hex, partitions=2)
    program.table(topic.name, Row).select(col("n").sum()).to(uuid4().hex)
    with pytest.raises(StreamsError, match="two spellings"), program.start() as running:
        send(cluster, topic, b'{"id":1}', 0)
        running.wait_until_caught_up(PATIENCE)
        send(cluster, topic, b"1", 1)
        running.wait(PATIENCE)


def test_a_first_key_that_cannot_be_checked_stops_a_program(cluster, program, monkeypatch):
    def time_out(*_):
        raise TimeoutError("no leader")

    topic = cluster.create_topic(uuid4().hex)
    program.table(topic.name, Row).to(uuid4().hex)
    with pytest.raises(StreamsError, match="cannot be checked"), program.start() as running:
        monkeypatch.setattr(key_schemas, "outer_records", time_out)
        send(cluster, topic, b"1")
        running.wait(PATIENCE)


@pytest.mark.parametrize(
    ("other_writer", "argument"),
    [
        ({"partitioner": "java"}, {"partitioner": "librdkafka"}),
        ({"key_serializer": key_like('{"id": 1}')}, {"key_serializer": key_like("1")}),
    ],
)
def test_an_output_whose_keys_disagree_needs_an_argument(cluster, other_writer, argument):
    source, out = (cluster.create_topic(uuid4().hex, partitions=3) for _ in range(2))
    rows, first = [{"id": number} for number in range(60)], {"key_serializer": key_like("1")}
    source.write(rows)
    out.write(rows, key="id", **first, partitioner="librdkafka")
    places = {(row.key, row.partition) for row in out}
    out.write(rows, key="id", **first | {"partitioner": "librdkafka"} | other_writer)

    def run(**options):
        program = cluster.streams(source.name, application_server="off")
        program.stream(source.name).group_by("id").agg(n=col("id").len()).to(out.name, **options)
        program.run(until="end")

    with pytest.raises(ValueError, match=f"{min(argument)}="):
        run()
    run(**argument)
    assert {(row.key, row.partition) for row in out if "n" in row} == places


def test_an_output_follows_the_hash_of_its_topic(cluster, program):
    source, out = (cluster.create_topic(uuid4().hex, partitions=3) for _ in range(2))
    keys = [str(number) for number in range(60)]
    with cluster.producer(partitioner="librdkafka") as producer:
        producer.send_many(out.name, [b'{"n": 0}'] * 60, keys=keys)
    program.table(source.name, Row).to(out.name)
    for _ in range(2):
        source.write([Row(1)] * 60, keys=keys)
        program.run(until="end")
    records = out.read()
    assert len(records) == 180
    assert len({(one.key, one.partition) for one in records}) == 60
