"""A record that is not handled stops the work, or is kept for good."""

import pytest

import pabal
from pabal.streams import StreamsError
from python.client.dead_letters.writers import WRITERS, Program, Service, decline, handled_by


def retention_of(cluster, name):
    return cluster.admin().describe_configs("topic", name)["retention.ms"].value


@pytest.mark.parametrize("kind", WRITERS)
@pytest.mark.parametrize(("own", "after"), [({}, "-1"), ({"retention.ms": "86400000"}, "86400000")])
def test_an_existing_topic_expires_only_by_a_retention_of_its_own(
    cluster, orders, kind, own, after
):
    orders.write(["bad"])
    writer = kind(cluster, orders)
    letters = cluster.create_topic(writer.letters, config=own)
    writer.handle(decline)
    assert letters.wait_for(1).values == ["bad"]
    cluster.wait_until(lambda: retention_of(cluster, writer.letters) == after)


def test_a_program_without_dead_letters_stops_at_the_record(cluster, orders):
    orders.write(["bad"])
    writer = Program(cluster, orders)
    with pytest.raises(StreamsError, match="declined"):
        writer.handle(decline, dead_letters=False)
    assert writer.letters not in cluster.topics()
    assert handled_by(writer) == [b"bad"]


def test_a_program_stops_at_a_record_that_is_too_large_for_a_letter(cluster, orders):
    orders.write(["bad" * 2000])
    writer = Program(cluster, orders)
    cluster.create_topic(writer.letters, config={"max.message.bytes": 5000})
    with pytest.raises(StreamsError, match=f"max.message.bytes of {writer.letters}"):
        writer.handle(decline)
    assert handled_by(writer) == [b"bad" * 2000]


class DeclinedError(pabal.FinalError):
    pass


def test_a_final_error_in_a_batch_costs_only_its_record(cluster, orders):
    orders.write(["tea", "bad", "mate"], partition=0)
    writer, stored = Service(cluster, orders), []

    def store(batch):
        if b"bad" in (values := [record.value for record in batch]):
            raise DeclinedError("no funds")
        stored.extend(values)

    with cluster.consumer(orders, group=writer.group) as consumer:
        options = {"tries": 4, "retry_delay": "1h", "dead_letters": True}
        consumer.run(store, batch_size=3, until_empty=True, **options)
    (letter,) = cluster.topic(writer.letters).read()
    assert (sorted(stored), letter.value) == ([b"mate", b"tea"], "bad")
    assert letter.headers["__dlq.errors.message"].endswith(b"DeclinedError: no funds")
    assert letter.headers["__dlq.errors.delivery.count"] == b"1"


def test_a_final_error_stops_a_service_without_dead_letters(cluster, orders):
    orders.write(["bad"])
    writer = Service(cluster, orders)
    with (
        cluster.consumer(orders, group=writer.group) as consumer,
        pytest.raises(pabal.FinalError),
    ):
        consumer.run(lambda record: decline(record.value), tries=4, retry_delay="1h")
    assert handled_by(writer) == [b"bad"]
