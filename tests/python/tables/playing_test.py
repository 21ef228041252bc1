"""`Topic.play` sends rows in the background, at a rate or at their recorded pace."""

import itertools
import time

import confluent_kafka
import kafka
import numpy
import polars
import pytest

import pabal
from pabal.errors import MessageTooLargeError, PabalError, PolicyViolationError
from pabal.tables._playing import records

GUESTS = [{"guest": name, "cups": cups} for cups, name in enumerate(["ann", "bob", "cy"])]


@pytest.mark.parametrize("form", [list, iter, polars.DataFrame])
def test_the_records_are_those_of_write(pabal_cluster, form):
    played, written = (pabal_cluster.create_topic(name, 3, replace=True) for name in "ab")
    written.write(form(GUESTS), key="guest")
    played.play(form(GUESTS), key="guest", rate=1000, repeat=False).wait()
    first, second = (
        sorted((row.partition, row.key, row.value["cups"], row.headers) for row in topic)
        for topic in (played, written)
    )
    assert first == second


def test_no_record_is_sent_before_its_time(pabal_topic):
    began = time.time()
    with pabal_topic.play(range(3), rate=200) as player:
        pabal_topic.wait_for(count=40)
    rows = pabal_topic.read()
    assert player.sent == len(rows) <= (time.time() - began) * 200 + 1
    assert [int(value) for value in rows.values] == [at % 3 for at in range(len(rows))]


def test_the_recorded_pace_is_kept_in_each_round(pabal_cluster, pabal_topic):
    rows, times = [{"at": 1_700_000_000_000 + at} for at in (0, 1000, 4000)], []
    began = time.monotonic()
    with pabal_topic.play(
        rows, time="at", speed=50, producer=lambda *_: times.append(time.monotonic() - began)
    ):
        pabal_cluster.wait_until(lambda: len(times) >= 6)
    assert all(sent >= at / 50 for sent, at in zip(times, (0, 1, 4, 6, 7, 10), strict=False))


@pytest.mark.parametrize("rate", [numpy.int64(1000), numpy.float32(1000)])
def test_a_rate_may_be_a_number_of_numpy(pabal_topic, rate):
    pabal_topic.play(GUESTS, rate=rate, repeat=False).wait()
    assert len(pabal_topic) == 3


def test_a_rate_of_zero_pauses(pabal_topic):
    with pabal_topic.play(["tea"], rate=0, repeat=False) as player:
        with pytest.raises(TimeoutError, match="0 sent"):
            player.wait(0.05)
        player.rate = 1000
        player.wait()
    assert pabal_topic.read().values == ["tea"]


def test_records_that_were_read_bring_their_keys_and_times(pabal_cluster, pabal_topic):
    source = pabal_cluster.create_topic("source")
    source.write(GUESTS, key="guest")
    pabal_topic.play(source, repeat=False).wait()
    assert pabal_topic.read().keys == ["ann", "bob", "cy"]


@pytest.mark.parametrize("library", ["pabal", "confluent-kafka", "kafka-python"])
def test_the_users_producer_sends_and_counts_its_failures(pabal_cluster, pabal_topic, library):
    address = pabal_cluster.bootstrap_servers
    producer = {
        "pabal": lambda: pabal.Producer(address, client_id="own"),
        "confluent-kafka": lambda: confluent_kafka.Producer(
            {"bootstrap.servers": address, "client.id": "own"}
        ),
        "kafka-python": lambda: kafka.KafkaProducer(bootstrap_servers=address, client_id="own"),
    }[library]()
    options = {"key": "guest", "rate": 1000, "repeat": False, "producer": producer}
    pabal_topic.play(GUESTS, **options).wait()
    assert pabal_topic.read().keys == ["ann", "bob", "cy"]
    with pabal_cluster.fail("Produce", error=MessageTooLargeError, client_id="own", times=None):
        player = pabal_topic.play(GUESTS[:1], **options)
        with pytest.raises(PabalError, match="could not deliver 1 record; the first reason"):
            player.wait()
    assert (player.sent, player.failed) == (1, 1)
    producer.close()


def test_the_end_of_a_block_only_reports_failed_records(pabal_cluster, pabal_topic, caplog):
    with (
        pabal_cluster.fail("Produce", error=MessageTooLargeError, times=None),
        pabal_cluster.timeline() as timeline,
        pabal_topic.play(GUESTS[:1], rate=1000, repeat=False) as player,
    ):
        pabal_cluster.wait_until(lambda: player.sent == 1)
    assert "could not deliver 1 record" in caplog.text
    assert timeline.marks[-1].text == f"playing {pabal_topic.name} ends, 1 failed"


def test_a_later_bad_row_is_raised_at_the_end(pabal_topic):
    player = pabal_topic.play(iter([*GUESTS, {"cups": 1}]), key="guest", rate=1000)
    with pytest.raises(ValueError, match="guest"):
        player.wait()
    assert len(pabal_topic) == 3


def test_long_data_is_read_again_for_each_round(monkeypatch):
    monkeypatch.setattr(records, "_MOST_KEPT", 2)
    reads = itertools.count(1)

    def read():
        return [records.Outgoing(None, str(next(reads)))] * 3

    values = [record.value for record in itertools.islice(records.repeated(read), 7)]
    assert "".join(values) == "1112223"


def test_it_ends_with_its_cluster():
    with pabal.Cluster() as cluster:
        player = cluster.create_topic("orders").play(itertools.count(), rate=100)
        with (
            pabal.Cluster.connect(cluster.bootstrap_servers, read_only=True) as production,
            pytest.raises(PolicyViolationError),
        ):
            production.topic("orders").play(GUESTS, rate=1)
    assert "ended" in repr(player)


@pytest.mark.parametrize(
    ("data", "options", "message"),
    [
        (GUESTS, {}, "needs a pace"),
        (GUESTS, {"rate": 1, "speed": 2}, "either rate"),
        (GUESTS, {"rate": -1}, "not negative"),
        (GUESTS, {"rate": 1, "producer": 7}, "producer must be"),
        (GUESTS, {"rate": 1, "producer": print, "acks": 1}, "acks cannot be given"),
        ([{"at": 1_700_000_000}], {"time": "at"}, "looks like seconds"),
        ([{"at": 1_700_000_000 * 10**9}], {"time": "at"}, "looks like nanoseconds"),
        ([], {"rate": 1}, "no rows"),
    ],
)
def test_wrong_arguments_are_refused_at_once(pabal_topic, data, options, message):
    with pytest.raises((TypeError, ValueError), match=message):
        pabal_topic.play(data, **options)


def test_datetimes_are_never_taken_for_seconds(pabal_topic):
    pabal_topic.play([{"at": "1970-01-20T00:00:00Z"}], time="at", repeat=False).wait()
    assert len(pabal_topic) == 1
