"""A commit lists the finished records beyond its offset, and only the right run skips them."""

import random

import pytest

import pabal
from pabal._client.consuming.finished_ahead import FinishedRanges, Stamp, has_room
from python.client.running.members import committed, left_for_a_run, member, running
from support.clients_world import eventually, fresh
from support.seed import SEED

UNFINISHED, FROM_THE_OFFSET = [2, 4, 6, 8], list(range(2, 10))


def stop_during_a_retry(reader):
    def handle(record):
        if record.offset == 9:
            reader.stop()
        assert record.offset != 2

    reader.run(handle, tries=2, retry_delay="1h")


@pytest.fixture
def commit(cluster, topic):
    with member(cluster, topic) as reader:
        stop_during_a_retry(reader)
        return reader.committed((topic, 0))


def store(cluster, topic, commit):
    with cluster.consumer(group=topic, enable_auto_commit=False) as tool:
        tool.commit({(topic, 0): commit})


@pytest.mark.parametrize("is_automatic", [True, False])
def test_the_next_run_handles_only_the_unfinished_records(cluster, topic, is_automatic, caplog):
    with member(cluster, topic, enable_auto_commit=is_automatic) as reader:
        stop_during_a_retry(reader)
        if not is_automatic:
            reader.commit()
    assert (left_for_a_run(cluster, topic), committed(cluster, topic)) == (UNFINISHED, 10)
    assert "handled again" not in caplog.text


def test_a_member_that_handles_nothing_passes_the_list_on(cluster, topic, commit):
    with member(cluster, topic, on_assigned=lambda _: reader.stop()) as reader:
        reader.run(print)
    assert left_for_a_run(cluster, topic) == UNFINISHED


def test_a_loop_reads_everything_from_the_offset(cluster, topic, commit):
    with member(cluster, topic) as reader:
        assert [record.offset for record in reader.read()] == FROM_THE_OFFSET


def test_a_reset_to_the_same_offset_repeats_everything(cluster, topic, commit):
    cluster.group(topic).reset(topic, to=2)
    assert left_for_a_run(cluster, topic) == FROM_THE_OFFSET


def test_a_seek_to_the_same_offset_repeats_everything(cluster, topic, commit):
    seen = []
    with member(cluster, topic, on_assigned=lambda _: reader.seek((topic, 0), 2)) as reader:
        reader.run(lambda record: seen.append(record.offset), until_empty=True)
    assert seen == FROM_THE_OFFSET


def test_retention_may_pass_the_offset(cluster, topic, commit):
    with cluster.admin() as admin:
        admin.delete_records({(topic, 0): 5})
    assert left_for_a_run(cluster, topic) == [6, 8]


@pytest.mark.parametrize(
    ("field", "other"),
    [(0, "pabal.run/2"), (1, "1"), (2, "A" * 22), (3, "-1"), (4, "5"), (5, "é")],
    ids=["version", "offset", "topic", "older epoch", "older records", "damage"],
)
def test_the_list_holds_only_for_its_offset_and_its_records(cluster, topic, commit, field, other):
    fields = commit.metadata.split()
    fields[field] = other
    store(cluster, topic, commit._replace(metadata=" ".join(fields)))
    assert left_for_a_run(cluster, topic) == FROM_THE_OFFSET


def test_brokers_that_refuse_the_list_still_get_the_offset(caplog):
    with pabal.Cluster(config={"offset.metadata.max.bytes": 10}) as cluster:
        with cluster.producer() as producer:
            producer.send_many("orders", [b"v"] * 10)
        with member(cluster, "orders") as reader:
            stop_during_a_retry(reader)
        assert left_for_a_run(cluster, "orders") == FROM_THE_OFFSET
    assert "offset.metadata.max.bytes" in caplog.text


@pytest.mark.parametrize("size", [None, 6000])
def test_runs_go_only_as_far_ahead_as_a_commit_can_list(cluster, producer, size):
    topic, seen = cluster.create_topic(fresh()).name, []
    producer.send_many(topic, [b"v"] * 6000, keys=list("ab" * 3000)).result()

    def handle(given):
        offsets = [record.offset for record in (given if size else [given])]
        assert 0 not in offsets
        seen.extend(offsets)

    def has_stalled():
        return len(seen) > 1000 and reader.metrics()["oldest_unfinished_seconds"] > 1

    for _ in range(3):
        reader = member(cluster, topic, max_poll_records=6000)
        with running(reader, handle, concurrency=6000, batch_size=size, tries=2, retry_delay="1h"):
            eventually(has_stalled)
    assert sorted(seen + left_for_a_run(cluster, topic)) == list(range(6000))


@pytest.mark.parametrize("gap", [1, 40, 30_000])
def test_any_outcome_within_the_room_and_one_more_poll_survives_a_commit(gap):
    draw, offsets = random.Random(SEED), [2**62]
    while has_room(len(offsets), offsets[-1] - offsets[0]):
        offsets.append(offsets[-1] + draw.randint(1, gap))
    offsets += range(offsets[-1] + gap, offsets[-1] + 500 * gap, gap)
    ranges = list(map(range, offsets[1::2], offsets[2::2], strict=False))
    metadata = FinishedRanges(Stamp("A" * 22, 7, 2**41), ranges).metadata(offsets[0])
    assert FinishedRanges.parse(offsets[0], metadata).ranges == ranges
