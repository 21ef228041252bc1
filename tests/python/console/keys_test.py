"""The keys of a topic: the sample, the skew, their order, and what more partitions would do."""

from urllib.parse import unquote_plus

import pytest

from pabal import explore
from pabal._console.readings import key_sample
from pabal._console.readings.key_statistics import explain
from pabal.registry import Registry
from pabal.schemas import AvroSerializer
from python.console.viewer import Viewer, rows_of, text_of

KEYS = [f"customer-{number}".encode() for number in range(200)]


def figures_of(tree):
    pairs = reversed(tree.findall(".//dl[@class='figures']/div"))
    return {text_of(name): text_of(value) for name, value in pairs}


def fill(cluster, partitions, records, **config):
    """Records are (key, partition, timestamp)."""
    cluster.admin().create_topic("t", partitions, config={"retention.ms": -1, **config})
    with cluster.producer() as producer:
        for key, partition, timestamp in records:
            producer.send("t", b"v", key=key, partition=partition, timestamp=timestamp)


def keyed(keys):
    return [(key, None, 1000 + at) for at, key in enumerate(keys)]


def placed(count, partitioner="java", keys=KEYS):
    return list(
        zip(keys, explore.partitions_for(keys, count, partitioner=partitioner), strict=True)
    )


def test_hot_keys_and_growth_agree_with_explore(cluster, viewer):
    keys = [b"hot"] * 100 + KEYS + [None] * 100
    fill(cluster, 4, keyed(keys))
    page = viewer.page("topics/t/keys?partitions=6", "Keys that move")
    growth = explore.add_partitions(keys, 4, 6)
    assert rows_of(page, "hot keys")[0] == [
        "hot",
        "100",
        "25.0%",
        str(explore.partition_for("hot", 4)),
    ]
    assert page.find(".//a[@href='#/topics/t/records?key=hot']") is not None
    shown = figures_of(page)
    assert (shown["Keys"], shown["Records without key"]) == ("201", "100")
    assert shown["Keys that move"] == f"{growth.moved_keys_share:.1%}"
    for sentence in ("All 400 records", "Each key lies in one partition", "fits murmur2."):
        assert sentence in text_of(page)
    assert cluster.admin().list_groups() == []
    for typed in ("0", "-1", "many", "9" * 5000):
        viewer.page(f"topics/t/keys?partitions={typed}", "a whole number from 1 to 100,000")
    page = viewer.page("topics/t/keys?partitions=100000", "each bar is the busiest of 1000")
    assert len(list(page.iter("rect"))) < 150


def test_more_partitions_cannot_help_one_hot_key(cluster, viewer):
    fill(cluster, 4, keyed([b"B6"] * 90 + [b"UA"] * 10))
    viewer.page("topics/t/keys", "More partitions cannot help: the key B6 alone has 90.0%")


@pytest.mark.parametrize(
    ("time_of", "method"),
    [
        (lambda at: 1000 + at, "The newest 1,000 records by timestamp"),
        (lambda at: 1000, "the same share of each partition's offsets"),
        (lambda at: 1 if at == 2990 else 1000 + at, "the same share of each partition's offsets"),
    ],
    ids=["ordered", "equal", "one late"],
)
def test_a_busy_partition_gives_more_to_the_sample(cluster, viewer, time_of, method):
    busy = [
        (b"busy", 1, time_of(at)) if at % 10 else (b"quiet", 0, time_of(at)) for at in range(3000)
    ]
    fill(cluster, 2, busy)
    page = viewer.page("topics/t/keys?sample=1000", method)
    assert [row[:3] for row in rows_of(page, "hot keys")] == [
        ["busy", "900", "90.0%"],
        ["quiet", "100", "10.0%"],
    ]
    assert figures_of(page)["Skew"] == "1.80"


def test_two_partitioners_split_keys_of_a_compacted_topic(cluster, viewer):
    pairs = placed(6) + placed(6, "librdkafka")
    fill(cluster, 6, [(*pair, None) for pair in pairs], **{"cleanup.policy": "compact"})
    text = text_of(viewer.page("topics/t/keys", "a tombstone deletes only one"))
    assert f"{len(set(pairs)) - len(KEYS)} keys lie in several partitions" in text
    assert "Give all producers the same partitioner" in text


def test_a_topic_that_grows_is_sampled_again(cluster, viewer):
    fill(cluster, 3, keyed(KEYS))
    viewer.page("topics/t/keys", "fits murmur2.")
    cluster.admin().create_partitions("t", 5)
    viewer.page("topics/t/keys", "fits murmur2 with 3 partitions. So the topic has grown")


@pytest.mark.parametrize(
    ("pairs", "count", "rules"),
    [
        (placed(6, "fnv1a"), 6, {("sarama", 6)}),
        (placed(3) + placed(6), 6, {("java", 3), ("java", 6)}),
        (placed(1) + placed(4), 4, {("java", 4), ("java", 1)}),
        (placed(700) + placed(1000), 1000, {("java", 700), ("java", 1000)}),
        (placed(6) + placed(6, "librdkafka", KEYS[:3]), 6, {("java", 6), ("librdkafka", 6)}),
        ([(key, at % 6) for at, key in enumerate(KEYS)], 6, set()),
        ([(key, one) for key in KEYS for one in (0, 1)], 2, set()),
    ],
)
def test_the_partitioner_is_recognized(pairs, count, rules):
    placement = explain(list(dict.fromkeys(pairs)), count)
    assert (set(placement.rules), placement.is_certain) == (rules, bool(rules))


def test_odd_keys_stay_short_text(cluster, viewer):
    odd = [
        b"<img src=x>&a=#",
        b"\x00\x00\x00\xff",
        b"k" * 1_000_000,
        b"",
        b"a ",
        "a\u202eb".encode(),
    ]
    fill(cluster, 2, keyed(odd))
    page = viewer.page("topics/t/keys", "Keys that move")
    assert {row[0] for row in rows_of(page, "hot keys")} == {
        *("<img src=x>&a=#", "00 00 00 ff (4 B)", f"{'k' * 40}… (976.6 KiB)"),
        *("empty", '" a "', "a \\u202e b"),
    }
    targets = [one.get("href") for one in page.iterfind(".//div[@aria-label='hot keys']//a")]
    assert [unquote_plus(one.partition("?key=")[2]) for one in targets if "?" in one] == [
        odd[0].decode()
    ]
    assert page.find(".//img") is None


def test_keys_with_a_schema_are_decoded(cluster):
    with Registry(cluster.bootstrap_servers) as registry:
        avro = AvroSerializer('"string"', registry=registry.url, subject="k")
        fill(cluster, 2, keyed([avro("ann")] * 2))
        with cluster.producer() as producer:
            key = avro("bob")
            producer.send("t", b"v", key=key[5:], headers=[("__key_schema_id", key[:5])])
        page = Viewer(cluster.console(registry=registry.url)).page("topics/t/keys", "Hot keys")
    keys = [row[0] for row in rows_of(page, "hot keys")]
    assert keys == ['"ann" (Avro, schema 1)', '"bob" (Avro, schema 1)']


def test_large_records_end_the_sample(cluster, viewer, monkeypatch):
    monkeypatch.setattr(key_sample, "MOST_BYTES", 100_000)
    fill(cluster, 2, keyed(key * 500 for key in KEYS))
    viewer.page("topics/t/keys", "The records are large")


def test_an_empty_topic_and_one_without_keys(cluster, viewer):
    cluster.admin().create_topic("t", 2)
    viewer.page("topics/t/keys", "The topic has no records")
    with cluster.producer() as producer:
        producer.send_many("t", [b"a", b"b"])
    page = viewer.page("topics/t/keys?turn=1", "All 2 records")
    assert figures_of(page)["Records without key"] == "2"
    assert "Hot keys" not in text_of(page)


def test_groups_with_unread_records_of_moving_keys_are_listed(cluster, viewer):
    fill(cluster, 4, keyed(KEYS))
    cluster.group("slow").reset("t", to="earliest")
    cluster.group("done").reset("t", to="latest")
    page = viewer.page("topics/t/keys?partitions=6", "let these groups catch up")
    ((group, _, count),) = rows_of(page, "groups at risk")
    assert (group, int(count)) == ("slow", explore.add_partitions(KEYS, 4, 6).moved_records)
