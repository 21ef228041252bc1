"""A wrong guess gets an error with the right line, and each such line is right."""

from __future__ import annotations

import ast
import asyncio
import inspect
import re
from collections.abc import Iterator
from typing import Any
from unittest import mock

import pytest

import pabal
from pabal._base.guesses import guiding
from pabal._base.habits import LINES

GUESSES = {
    "pabal.KafkaProducer": "did you mean Producer?",
    "pabal.Cluster(num_brokers=3)": "did you mean brokers?",
    "pabal.Cluster('host:9092')": 'pabal.Topic("orders", ',
    "pabal.Producer(servers='host:9092')": "did you mean bootstrap_servers?",
    "pabal.Consumer('orders', cluster)": 'pabal.Consumer(cluster, "orders")',
    "pabal.Streams('shop').run(bootstrap_servers=cluster)": "program.run(cluster)",
    "cluster.create_topic('t', num_partitions=3)": "did you mean partitions?",
    "cluster.create_topic('t', zzz=3)": "it takes name, partitions",
    "cluster.creat_topic": "did you mean create_topic?",
    "cluster.producer(serializer='json')": "did you mean value_serializer?",
    "cluster.producer(value_serializer='avro')": "pabal.schemas",
    "cluster.producer(partitioner=lambda key, count: 0)": "lambda topic, key, value, partitions",
    "cluster.consumer(consumer_timeout_ms=5)": "consumer.read()",
    "cluster.consumer(since='yesterday')": '"1h"',
    "producer.produce": "write producer.send(",
    "producer.send('orders', {})": 'value_serializer="json"',
    "producer.send('orders', b'', callback=print)": "add_done_callback",
    "consumer.poll(timeout_ms=5)": 'timeout="500ms"',
    "consumer.poll('5 minutes')": '"5m"',
    "consumer.subscribe(['orders'], on_assign=print)": "on_assigned=",
    "topic.filter": 'topic.read("amount > 100")',
    "topic.read(offset=3)": "since=3",
    "topic.search(start='1h')": "since='1h'",
    "topic.search(partition=0)": "did you mean partitions?",
    "group.reset_offsets": 'group.reset(to="earliest")',
}


@pytest.fixture(scope="module")
def names() -> Iterator[dict[str, Any]]:
    with (
        pabal.Cluster() as cluster,
        cluster.producer() as producer,
        cluster.consumer() as consumer,
        cluster.admin() as admin,
    ):
        yield {
            "pabal": pabal,
            "cluster": cluster,
            "producer": producer,
            "consumer": consumer,
            "admin": admin,
            "topic": cluster.create_topic("orders"),
            "group": cluster.group("kitchen"),
            "program": cluster.streams("shop"),
        }


@pytest.mark.parametrize("guess", GUESSES)
def test_the_error_shows_the_way(names: dict[str, Any], guess: str) -> None:
    with pytest.raises((AttributeError, TypeError), match=re.escape(GUESSES[guess])):
        eval(guess, names)


def test_async_with_points_to_the_asyncio_client(names: dict[str, Any]) -> None:
    async def guess() -> None:
        async with names["producer"]:
            pass

    with pytest.raises((AttributeError, TypeError), match=r"cluster\.aio\.producer|__aexit__"):
        asyncio.run(guess())
    assert not hasattr(names["producer"], "__aenter__")


def test_the_lines_fit_the_signatures(names: dict[str, Any]) -> None:
    for line in (line for lines in LINES.values() for line in lines):
        for node in ast.walk(ast.parse(line)):
            if isinstance(node, ast.Call) and re.fullmatch(r"[\w.]+", ast.unparse(node.func)):
                owner, _, name = ast.unparse(node.func).rpartition(".")
                found = eval(owner, names)
                # The instance of a producer has a native `send`, without a signature.
                function = getattr(found if found is pabal else type(found), name)
                given = node.args if found is pabal else [found, *node.args]
                inspect.signature(function).bind(*given, **{one.arg: 0 for one in node.keywords})


def test_a_guiding_class_stays_an_ordinary_one() -> None:
    @guiding()
    class Broken:
        @property
        def size(self) -> int:
            raise AttributeError("its own")

    with pytest.raises(AttributeError, match="its own"):
        _ = Broken().size
    double = mock.create_autospec(pabal.Consumer, instance=True)
    double.poll(timeout=1)
    with pytest.raises(TypeError):
        double.poll(timeout_ms=1)


def test_dir_shows_only_public_names() -> None:
    assert {name for name in dir(pabal) if not name.startswith("__")} <= set(pabal.__all__)
