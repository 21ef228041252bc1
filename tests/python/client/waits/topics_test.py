"""The waits of a topic return what `read` would, and fail with what was there instead."""

import random
from collections.abc import Callable
from typing import Any
from unittest.mock import Mock

import pytest
from freezegun import freeze_time

from pabal import Cluster, Topic
from pabal.cluster._cluster import parts_of
from pabal.errors import PabalError, TopicAuthorizationFailedError
from pabal.pytest_plugin import TopicFactory
from pabal.registry import Registry
from pabal.schemas import AvroSerializer
from support.seed import SEED

HOUR = 3600


def meanwhile(cluster: Cluster, action: Callable[[], object]) -> None:
    """Call ``action`` once, after the next wait has looked in vain."""
    checks = parts_of(cluster).wait_checks

    def check() -> None:
        checks.remove(check)
        action()

    checks.append(check)


@pytest.mark.pabal_topic(partitions=3)
def test_the_records_are_the_committed_ones_in_the_order_of_read(
    pabal_cluster: Cluster, pabal_topic: Topic
) -> None:
    draw, committed = random.Random(SEED), []
    with pabal_cluster.producer(transactional_id="till", value_serializer="json") as producer:
        for first in range(0, 60, 5):
            producer.begin_transaction()
            values = [{"id": number} for number in range(first, first + 5)]
            for value in values:
                producer.send(pabal_topic.name, value, partition=draw.randrange(3)).result()
            if draw.random() < 0.5:
                producer.abort_transaction()
            else:
                producer.commit_transaction()
                committed += values
            rows = pabal_topic.assert_count(len(committed))
            assert sorted(rows.values, key=lambda one: one["id"]) == committed
    assert rows == pabal_topic.read()
    everything: dict[str, Any] = {"isolation_level": "read_uncommitted"}
    for options in ({}, {"since": 7}, {"since": "1h"}, {"partition": 1}, {"where": "id > 30"}):
        expected = pabal_topic.read(**options, **everything)
        assert pabal_topic.wait_for(**options, **everything) == expected


def test_a_failure_shows_what_was_there(pabal_topic: Topic) -> None:
    pabal_topic.write([{"drink": "tea"}, {"drink": "mate"}], keys=["ann", "bob"])
    assert pabal_topic.wait_for(where=lambda row: row["drink"] == "mate", timeout=0).keys == ["bob"]
    with pytest.raises(TimeoutError, match=r"(?s)did not get 3 records .* it has 2.*tea.*mate"):
        pabal_topic.wait_for(3, timeout=0)
    with pytest.raises(TimeoutError, match=r"(?s)2 records did not match.*tea.*mate"):
        pabal_topic.wait_for(where="drink == 'rum'", timeout=0)
    with pytest.raises(AssertionError, match=r"(?s)should have 0 matching records.*mate"):
        pabal_topic.assert_count(0, key="bob", timeout=HOUR)
    pabal_topic.assert_count(0, "failure is not None and failure == 'late'")
    with pytest.raises(ValueError, match="did you mean 'drink'"):
        pabal_topic.assert_count(0, "drnk == 'tea'", key="ann", key_deserializer=bytes.decode)
    with pytest.raises(ValueError, match="did you mean 'drink'"):
        pabal_topic.assert_count(0, "drnk == 'tea'")


def test_an_open_transaction_may_add_records(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    with pabal_cluster.producer(transactional_id="till") as producer:
        producer.begin_transaction()
        producer.send(pabal_topic.name, b"tea").result()
        with pytest.raises(TimeoutError, match="A transaction is open"):
            pabal_topic.wait_for(timeout=0)
        meanwhile(pabal_cluster, producer.commit_transaction)
        with pytest.raises(AssertionError, match="tea"):
            pabal_topic.assert_count(0)


def test_changes_of_the_topic_during_a_wait(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    def grow() -> None:
        pabal_topic.add_partitions(2)
        pabal_topic.write(["mate"], partition=1)

    meanwhile(pabal_cluster, lambda: pabal_topic.write(["tea", "coffee"]))
    assert pabal_topic.wait_for(since=1).values == ["coffee"]
    meanwhile(pabal_cluster, grow)
    assert pabal_topic.wait_for(3).values == ["tea", "coffee", "mate"]
    meanwhile(pabal_cluster, pabal_topic.delete)
    with pytest.raises(PabalError, match="the topic was deleted"):
        pabal_topic.wait_for(4, timeout=HOUR)


def test_faults_and_frozen_clocks_spare_a_wait(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    pabal_topic.write(["tea"])
    pabal_cluster.cut_clients()
    with freeze_time("2020-01-01"), pytest.raises(TimeoutError, match="it has 1"):
        pabal_topic.wait_for(2, timeout=0.05)
    assert not pabal_cluster.requests()


def test_brokers_that_are_down(monkeypatch: pytest.MonkeyPatch) -> None:
    with Cluster(3) as cluster:
        orders = cluster.create_topic("orders")
        meanwhile(cluster, lambda: (orders.write(["tea"]), orders.leader(0).kill()))
        assert orders.wait_for().values == ["tea"]
        for broker in cluster.brokers:
            broker.kill()
        monkeypatch.setattr("pabal._client.waits.loop._LOOK_SECONDS", 0.1)
        with pytest.raises(TimeoutError, match=r"did not settle .*127\.0\.0\.1"):
            orders.assert_count(0, timeout=0)
    with pytest.raises(RuntimeError, match="closed"):
        orders.wait_for(timeout=HOUR)


def test_a_wait_has_the_login_of_its_topic(pabal_secure_cluster: Cluster) -> None:
    orders = pabal_secure_cluster.create_topic("orders")
    orders.write(["tea"])
    assert orders.wait_for().values == ["tea"]
    pabal_secure_cluster.allow("alice", "describe", topic="orders")
    of_alice = Cluster.connect(**pabal_secure_cluster.client_settings("alice"))
    with pytest.raises(TopicAuthorizationFailedError):
        of_alice.topic("orders").wait_for(timeout=HOUR)


def test_a_wait_outlasts_a_restart(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    def restart_and_write() -> None:
        pabal_cluster.broker(0).restart()
        pabal_topic.write(["tea"])

    meanwhile(pabal_cluster, restart_and_write)
    assert pabal_topic.wait_for().values == ["tea"]


def test_a_dead_application_ends_a_wait(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    def write_and_die() -> None:
        pabal_topic.write(["tea"])
        raise ChildProcessError("out of beans")

    meanwhile(pabal_cluster, write_and_die)
    assert pabal_topic.wait_for().values == ["tea"]
    for wait in (
        lambda: pabal_topic.wait_for(9, timeout=HOUR),
        lambda: pabal_cluster.group("absent").wait_until_listening(timeout=HOUR),
        lambda: pabal_cluster.wait_until(bool, timeout=HOUR),
    ):
        meanwhile(pabal_cluster, write_and_die)
        with pytest.raises(ChildProcessError, match="out of beans"):
            wait()


def test_an_error_that_passes_loses_no_record(pabal_topic: Topic) -> None:
    pabal_topic.write(["tea", "mate"])
    where = Mock(side_effect=[TimeoutError, True, True])
    assert pabal_topic.wait_for(2, where).values == ["tea", "mate"]


def test_the_registry_of_the_test_decodes(pabal_topic: Topic, pabal_registry: Registry) -> None:
    schema = {"type": "record", "name": "Order", "fields": [{"name": "cups", "type": "int"}]}
    serializer = AvroSerializer(schema, registry=pabal_registry.url, subject="orders-value")
    pabal_topic.write([{"cups": 1}, {"cups": 2}], value_serializer=serializer)
    rows = pabal_topic.wait_for(where="cups > 1", timeout=0)
    assert rows.values == [{"cups": 2}]


async def _is_wanted(_row: object) -> bool:
    return False


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"count": 0}, r"use assert_count\(0\)"),
        ({"count": -1}, "count"),
        ({"count": "cups > 1"}, "where="),
        ({"partition": 1}, "has no partition 1"),
        ({"since": "latest"}, "would miss a record"),
        ({"limit": 1}, "unknown option 'limit'"),
        ({"where": _is_wanted}, "pass a plain function"),
        ({"where": lambda row: int(row.value)}, "invalid literal"),
    ],
)
def test_bad_input(pabal_topic: Topic, arguments: dict[str, Any], message: str) -> None:
    pabal_topic.write(["tea"])
    with pytest.raises((TypeError, ValueError), match=message):
        pabal_topic.wait_for(**arguments, timeout=HOUR)


def test_a_number_is_not_taken_for_a_time(pabal_topic: Topic) -> None:
    pabal_topic.write(["tea"])
    with pytest.raises(ValueError, match="pass a datetime"):
        pabal_topic.assert_count(0, since=1_700_000_000)


def test_a_surplus_fails_before_the_commit(pabal_topic: Topic) -> None:
    pabal_topic.write(["tea", "tea"])
    with pytest.raises(AssertionError, match="should have 1 record"):
        pabal_topic.assert_count(1, after="idle", timeout=0)


def test_input_that_arrives_during_the_wait_must_be_committed_too(
    pabal_cluster: Cluster, pabal_topic_factory: TopicFactory
) -> None:
    orders, bills = pabal_topic_factory(), pabal_topic_factory()
    group = pabal_cluster.group(orders.name)

    def bill() -> None:
        orders.write(["tea"])
        bills.write(["3"])

    def bill_twice() -> None:
        bill()
        meanwhile(pabal_cluster, lambda: bills.write(["3"]))

    bill()
    group.reset(orders, to="latest")
    meanwhile(pabal_cluster, bill_twice)
    with pytest.raises(AssertionError, match="should have 2 records"):
        bills.assert_count(2, after=group)


def test_output_after_the_commit_is_reported(
    pabal_cluster: Cluster, pabal_topic_factory: TopicFactory
) -> None:
    orders, bills = pabal_topic_factory(), pabal_topic_factory()
    orders.write(["tea"])
    pabal_cluster.group(orders.name).reset(orders, to="latest")
    meanwhile(pabal_cluster, lambda: bills.write(["3"]))
    with pytest.warns(RuntimeWarning, match="more may follow"):
        bills.assert_count(1, after=orders.name)


@pytest.mark.parametrize(
    ("value", "where"),
    [
        ({"status": "failed"}, "status == failed"),
        (b"\0\0\0\0\1\x0cfailed", "status == 'failed'"),
        ({"status": "failed"}, "status is not None and status == failed"),
        ({"amount": "many"}, "amount > 100"),
    ],
)
def test_a_filter_that_cannot_work_fails(pabal_topic: Topic, value: object, where: str) -> None:
    pabal_topic.write([value])
    with pytest.raises(ValueError, match="filter"):
        pabal_topic.assert_count(0, where)


@pytest.mark.parametrize(
    ("value", "where"),
    [
        ({"payload": {"status": "failed"}}, "status == 'failed'"),
        ({"order": {"id": 1}}, "order.total < 0 or refund > 0"),
        ({"total": 3}, "error == 'declined'"),
    ],
)
def test_a_blind_filter_is_an_error(pabal_topic: Topic, value: object, where: str) -> None:
    pabal_topic.assert_count(0, where)
    pabal_topic.write([value])
    with pytest.raises(ValueError, match="has the field"):
        pabal_topic.assert_count(0, where)
