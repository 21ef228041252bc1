"""Dead letters go back once, unchanged, and only to the group that has failed."""

import json
import random
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import pabal
from pabal import errors
from pabal.streams import col
from python.client.dead_letters.writers import WRITERS, Program, Queue, Service, decline, handled_by
from support.clients_world import PATIENCE, fresh
from support.seed import SEED


def records(cluster, topic):
    with cluster.consumer(topic) as consumer:
        return list(consumer.read())


def contents(found):
    return sorted((one.partition, one.key, one.value, list(one.headers)) for one in found)


def failed(kind, cluster, topic, values=(b"good", b"bad")):
    with cluster.producer() as producer:
        for value in values:
            producer.send(topic, value, partition=0)
    writer = kind(cluster, topic)
    writer.handle(decline)
    return writer


@pytest.mark.parametrize("kind", WRITERS)
def test_the_letters_of_each_writer_go_back_once_and_unchanged(cluster, orders, kind):
    chance = random.Random(SEED)
    with cluster.producer(partitioner="librdkafka") as producer:
        for number in range(30):
            value = (b"bad" if number % 3 else b"ok") + bytes([number]) + chance.randbytes(5)
            headers = [("trace", chance.randbytes(3)), ("none", None), ("trace", b"2")]
            key = chance.randbytes(4)
            producer.send(orders, value, key=key, headers=headers[: chance.randrange(4)])
    before = records(cluster, orders)
    bad = [one for one in before if one.value.startswith(b"bad")]
    writer = kind(cluster, orders)
    writer.handle(decline)
    assert cluster.topic(writer.letters).config["retention.ms"] in (-1, "-1")

    group = cluster.group(writer.group)
    assert (group.redrive(), group.redrive()) == (20, 0)
    assert contents(records(cluster, orders)) == contents(before + bad)
    assert handled_by(writer) == sorted(one.value for one in bad)


def test_a_letter_outlasts_retention_and_is_not_sent_again_when_offsets_expire():
    with pabal.Cluster(config={"log.retention.hours": 24}) as cluster:
        writer = failed(Service, cluster, orders := cluster.create_topic("orders"))
        assert cluster.group(writer.group).redrive() == 1
        writer.handle(decline)
        cluster.clock.advance(30 * 86_400)
        cluster.wait_until(lambda: not len(orders) and not cluster.groups())
        assert cluster.group(writer.group).redrive() == 1
        assert orders.read().values == ["bad"]


@pytest.mark.parametrize("other", [Service, Queue])
def test_it_refuses_if_another_group_would_get_them(cluster, orders, other):
    writer = failed(Service, cluster, orders)
    shipping = other(cluster, orders)
    assert handled_by(shipping) == [b"bad", b"good"]
    with pytest.raises(errors.PabalError, match=f"{shipping.group} would get .* all_groups=True"):
        cluster.group(writer.group).redrive()
    assert len(orders) == 2
    assert cluster.group(writer.group).redrive(all_groups=True) == 1
    assert cluster.group(writer.group).redrive() == 0


def test_calls_at_the_same_time_send_each_letter_once(cluster, orders):
    writer = failed(Service, cluster, orders, [b"bad %d" % number for number in range(600)])

    def redrive(_):
        with suppress(errors.ProducerFencedError):
            cluster.group(writer.group).redrive()

    with ThreadPoolExecutor(3) as threads:
        list(threads.map(redrive, range(3)))
    cluster.group(writer.group).redrive()
    assert len(records(cluster, orders)) == 1200


def test_a_call_that_fails_halfway_is_completed_by_the_next(cluster, orders):
    values = [b"bad", b"bad" + random.Random(SEED).randbytes(20_000)]
    writer = failed(Service, cluster, orders, values)
    orders.config["max.message.bytes"] = 1000
    with pytest.raises(errors.MessageTooLargeError):
        cluster.group(writer.group).redrive()
    del orders.config["max.message.bytes"]
    cluster.group(writer.group).redrive()
    assert handled_by(writer) == values


def test_a_record_with_two_letters_is_sent_once(cluster, orders):
    writer = failed(Service, cluster, orders)
    cluster.group(writer.group).reset(to="earliest")
    writer.handle(decline)
    assert (len(cluster.topic(writer.letters)), cluster.group(writer.group).redrive()) == (2, 1)


def test_a_letter_does_not_replace_a_newer_value_in_a_compacted_topic(cluster, caplog):
    prices = cluster.create_topic(fresh(), compact=True)
    prices.write(["bad tea", "bad mate", "tea"], keys=["tea", "mate", "tea"])
    (writer := Service(cluster, prices)).handle(decline)
    assert cluster.group(writer.group).redrive() == 1
    assert sorted(prices.read(latest=True).values) == ["bad mate", "tea"]
    assert "1 record whose key has a newer value" in caplog.text


def test_a_letter_of_a_deleted_topic_holds_up_no_other(cluster, orders, caplog):
    writer = failed(Service, cluster, orders)
    writer.topic = cluster.create_topic(fresh())
    writer.topic.write(["bad"])
    writer.handle(decline)
    writer.topic.delete()
    assert cluster.group(writer.group).redrive() == 1
    assert f"of the topic {writer.topic.name}, which does not exist" in caplog.text


def test_a_program_gets_its_record_with_its_time_and_never_a_computed_row(cluster, caplog):
    source, name = cluster.create_topic(fresh()), fresh("shop")
    source.write(["bad tea", "bad mate"], keys=["ann", "bob"])
    first, second = records(cluster, source)

    def check(row: dict) -> dict:
        raise OSError("the tax service is down")

    program = cluster.streams(name, application_server="off")
    rows = program.stream(source, str).with_columns(again=col("value")).with_key("again")
    rows.unique(within="1h").map(check).to(fresh())
    with program.start() as running:
        running.wait_until_caught_up()
    letters = cluster.topic(f"{name}-dead-letters").wait_for(2)
    assert first.value not in [letter.value for letter in records(cluster, f"{name}-dead-letters")]
    assert all("__streams.errors.copy.omitted" in letter.headers for letter in letters)

    cluster.admin().delete_records({(source.name, 0): 1})
    assert cluster.group(name).redrive(all_steps=True) == 1
    _, again = records(cluster, source)
    assert (again.key, again.value, again.timestamp) == (b"bob", b"bad mate", second.timestamp)
    assert "1 record without a copy of the original" in caplog.text


def checked(value: str) -> str:
    decline(value.encode())
    return value


def spelled(value: str) -> list[str]:
    return [value, "good"]


def with_a_branch(program, source):
    rows = program.stream(source, str)
    rows.to(fresh())
    return rows


def with_a_second_source(program, source):
    program.stream(source, bytes).to(fresh())
    return program.stream(source, str)


@pytest.mark.parametrize(
    "rows",
    [
        with_a_branch,
        with_a_second_source,
        lambda program, source: program.stream(source, str).unique(within="1h"),
        lambda program, source: program.stream(source, str).flat_map(spelled),
    ],
)
def test_it_refuses_if_another_step_of_a_program_would_get_them(cluster, rows):
    source, name = cluster.create_topic(fresh()), fresh("shop")
    source.write(["bad tea"], keys=["ann"])
    program = cluster.streams(name, application_server="off")
    rows(program, source).map(checked).to(fresh())
    with program.start() as running:
        running.wait_until_caught_up()
    with pytest.raises(errors.PabalError, match=r"used 1 record already.* all_steps=True"):
        cluster.group(name).redrive()
    assert len(records(cluster, source)) == 1
    assert cluster.group(name).redrive(all_steps=True) == 1


def test_the_steps_after_the_failed_one_are_no_obstacle(cluster):
    source, name = cluster.create_topic(fresh()), fresh("shop")
    source.write(["bad tea"], keys=["ann"])
    program = cluster.streams(name, application_server="off")
    rows = program.stream(source, str).filter(col("value") != "").map(checked)
    rows.to(fresh())
    rows.unique(within="1h").to(fresh())
    with program.start() as running:
        running.wait_until_caught_up()
    assert cluster.group(name).redrive() == 1


def test_a_letter_of_kafka_streams_or_kafka_connect_goes_back_too(cluster, orders):
    letters = cluster.create_topic(fresh())
    place = {"topic": orders.name, "partition": "2", "offset": "7"}
    with cluster.producer() as producer:
        for prefix, more in (("streams", {}), ("connect", {"connector.name": "copy"})):
            facts = {f"__{prefix}.errors.{name}": fact for name, fact in (place | more).items()}
            producer.send(letters, prefix, headers={"trace": "7", **facts})
    assert cluster.group("shop").redrive(dead_letters=letters) == 1
    assert cluster.group("connect-copy").redrive(dead_letters=letters) == 1
    assert contents(records(cluster, orders)) == [
        (2, None, value, [("trace", b"7")]) for value in (b"connect", b"streams")
    ]


def test_the_command_does_the_same(cluster, orders):
    def run(*words):
        command = [sys.executable, "-m", "pabal", *words, "-b", cluster.bootstrap_servers]
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=PATIENCE, check=False
        )
        return done.stdout or done.stderr

    orders.write(["bad"])
    (writer := Program(cluster, orders)).handle(decline, dead_letters=(letters := fresh()))
    handled_by(Service(cluster, orders))
    assert "--dead-letters" in run("group", "redrive", writer.group)
    words = ("redrive", writer.group, "--dead-letters", letters)
    assert "--all-groups" in run("group", *words)
    assert run("group", *words, "--all-groups") == "Sent 1 dead letter back.\n"
    assert json.loads(run("queue", *words, "--json")) == {"sent": 0}


def test_it_uses_the_login_of_its_cluster():
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        writer = failed(Service, cluster, cluster.create_topic("orders"))
        with (
            cluster.admin(user="ann") as admin,
            pytest.raises(errors.TopicAuthorizationFailedError),
        ):
            admin.group(writer.group).redrive()
        assert cluster.topic("orders").groups()[writer.group].redrive() == 1
