"""The picture of a large topic has exact counts, and shares from a bounded sample."""

import random
from collections import Counter

import pytest

import pabal
from pabal._partitioning import key_sample
from support.key_drawings import check_exact, rows_of, words_of
from support.seed import SEED

WEIGHTS = {"US": 56, "UK": 12, "FR": 8, **{f"c{number}": 0.024 for number in range(1000)}}


def countries(count):
    return random.Random(SEED).choices(list(WEIGHTS), list(WEIGHTS.values()), k=count)


@pytest.fixture
def fetched(monkeypatch):
    """The bytes that each fetch of a sample has brought."""
    sizes, parts = [], key_sample.fetched_parts

    def watching(response, marks):
        for mark, part in parts(response, marks):
            sizes.append(len(part["records"] or b""))
            yield mark, part

    monkeypatch.setattr(key_sample, "fetched_parts", watching)
    return sizes


@pytest.mark.parametrize("replicas", [False, True])
@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_the_keys_of_a_few_thousand_records_are_counted(pabal_cluster, codec, replicas):
    topic, keys = pabal_cluster.create_topic("sampled", 30, replace=True), countries(6000)
    topic.write(keys, keys=keys, compression_type=codec, batch_size=2000)
    pabal_cluster.admin().delete_records({("sampled", topic.partition_for("US")): 7})
    drawing = topic.plot(replicas=replicas).svg
    sizes = check_exact(drawing, Counter((row.partition, row.key) for row in topic.read()))
    assert sizes == sorted(sizes, reverse=True)
    assert "≈" not in words_of(drawing)


def test_an_open_transaction_gives_its_share_to_no_key(pabal_cluster):
    topic = pabal_cluster.create_topic("sampled", 1, replace=True)
    topic.write(range(100), keys=["ann"] * 100)
    with pabal_cluster.producer(transactional_id="sampler") as producer, producer.transaction():
        producer.send_many("sampled", [b""] * 900, keys=[b"open"] * 900).result()
        (row,) = rows_of(topic.plot().svg)
    assert (row.records, row.parts[0][:2]) == ("≤1,000", ("ann", "≈10%"))


def test_short_logs_and_named_partitions_keep_their_records(pabal_cluster):
    topic = pabal_cluster.create_topic("sampled", 6, replace=True)
    for count, partitions, has_records in [
        (60, None, True),
        (600, None, False),
        (0, range(6), True),
    ]:
        topic.write(range(count), keys=countries(count))
        pabal_cluster.group("sampler").reset("sampled", to="earliest")
        words = words_of(topic.plot("sampler", partitions=partitions).svg)
        assert ("The hot key US" in words) == (count != 60)
        assert "at 0, lag" in words
        assert ("A box is a record" in words) == has_records


def test_sorted_keys_of_one_size_are_estimated_alike(pabal_cluster):
    topic = pabal_cluster.create_topic("sampled", 4, replace=True)
    keys = [b"day %d" % (number // 10_000) for number in range(200_000)]
    with pabal_cluster.producer(compression_type="zstd") as producer:
        producer.send_many("sampled", [b""] * len(keys), keys=keys)
    parts = [part for row in rows_of(topic.plot().svg) for part in row.parts]
    assert {"≈5%"} <= {part.share for part in parts if "day" in part.name} <= {"≈4%", "≈5%", "≈6%"}


def test_aborted_records_have_no_share(pabal_cluster):
    topic = pabal_cluster.create_topic("sampled", 2, replace=True)
    with pabal_cluster.producer(transactional_id="sampler") as producer:
        for _ in range(3):
            with pytest.raises(LookupError), producer.transaction():
                producer.send_many("sampled", [b""] * 400, keys=[b"aborted"] * 400).result()
                raise LookupError
            with producer.transaction():
                producer.send_many("sampled", [b""] * 300, keys=countries(300))
    pabal_cluster.wait_until(lambda: topic.count() == 900)
    check_exact(topic.plot().svg, Counter((row.partition, row.key) for row in topic.read()))


@pytest.mark.parametrize(
    ("count", "value_bytes", "order"),
    [(300_000, 30, list), (300_000, 30, sorted), (3000, 10_000, list)],
)
def test_a_large_topic_is_estimated_within_bounds(
    pabal_cluster, fetched, count, value_bytes, order
):
    topic, keys = pabal_cluster.create_topic("sampled", 4, replace=True), order(countries(count))
    with pabal_cluster.producer() as producer:
        producer.send_many("sampled", [bytes(value_bytes)] * count, keys=keys)
    drawing, real = topic.plot().svg, Counter(keys)
    rows = rows_of(drawing)
    assert {row.partition: row.records for row in rows} == {
        partition: f"{end:,}" for partition, (_, end) in enumerate(topic.offsets())
    }
    assert f"The hot key US fills partition {topic.partition_for('US')}" in words_of(drawing)
    assert "an estimate from a sample of" in words_of(drawing)
    shares = {part.name: part.share for row in rows for part in row.parts}
    for key in ("US", "UK", "FR"):
        assert float(shares[key].strip("≈%")) == pytest.approx(100 * real[key] / count, abs=4)
    assert len(fetched) <= key_sample.MOST_FETCHES + 4
    assert sum(fetched) <= key_sample.MOST_BYTES + 4 * max(fetched)


@pytest.mark.reference
def test_the_keys_are_counted_on_apache_kafka(kafka_broker):
    with pabal.Cluster.connect(kafka_broker.bootstrap_servers) as cluster:
        topic, keys = cluster.create_topic("sampled-keys", 6), countries(6000)
        topic.write(keys, keys=keys, compression_type="lz4", batch_size=2000)
        check_exact(topic.plot().svg, Counter((row.partition, row.key) for row in topic.read()))
        topic.delete()
