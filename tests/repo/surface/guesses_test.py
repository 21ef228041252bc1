"""A wrong guess gets an error with the right line, and each such line is right."""

import ast
import asyncio
import inspect
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from unittest import mock

import pytest

import pabal
from pabal._base.guesses import guiding
from pabal._base.habits import LINES
from pabal._cli.parser import CommandParser
from pabal._testing.applications import Applications
from pabal.cluster._faults import Application
from pabal.connect import ConfigError
from pabal.streams import Running, col
from pabal.tables import Row

GUESSES = {
    "pabal.KafkaProducer": "did you mean Producer?",
    "pabal.Cluster(num_brokers=3)": "did you mean brokers?",
    "pabal.Cluster('host:9092')": "pabal.Cluster.connect('host:9092')",
    "pabal.Producer(servers='host:9092')": "did you mean bootstrap_servers?",
    "pabal.Consumer('orders', cluster)": 'pabal.Consumer(cluster, "orders")',
    "pabal.Streams('shop').run(servers=cluster)": "did you mean bootstrap_servers?",
    "cluster.create_topic('t', num_partitions=3)": "did you mean partitions?",
    "cluster.create_topic('t', zzz=3)": "it takes name, partitions",
    "cluster.creat_topic": "did you mean create_topic?",
    "cluster.producer(serializer='json')": "did you mean value_serializer?",
    "cluster.producer(value_serializer='avro')": "pabal.schemas",
    "cluster.producer(partitioner=lambda key, count: 0)": "lambda topic, key, value, partitions",
    "cluster.consumer(consumer_timeout_ms=5)": "consumer.read()",
    "cluster.consumer(since='yesterday')": '"1h"',
    "producer.produce": "write producer.send(",
    "producer.send('orders', [1])": 'value_serializer="json"',
    "producer.send('orders', b'', callback=print)": "add_done_callback",
    "consumer.poll(timeout_ms=5)": 'timeout="500ms"',
    "consumer.poll('5 minutes')": '"5m"',
    "consumer.subscribe(['orders'], on_assign=print)": "on_assigned=",
    "topic.filter": 'topic.read("amount > 100")',
    "topic.read(offset=3)": "since=3",
    "topic.search(start='1h')": "since='1h'",
    "group.rebalance": 'cluster.rebalance("kitchen")',
    "group.reset_offsets": 'group.reset(to="earliest")',
    "pabal.connect(cluster)": 'pabal.Cluster.connect("host:9092")',
    "cluster['orders']": 'cluster.topic("orders")',
    "'orders' in cluster": '"orders" in cluster.topics()',
    "iter(cluster)": "not iterable",
    "admin.groups": "did you mean list_groups?",
    "pabal.Cluster.connect(cluster, user='ann')": "did you mean username?",
    "cluster.get_topic": "did you mean topic?",
    "cluster.schema_registry": "cluster.registry().url",
    "group.wait_for_lag": "group.wait_until_committed()",
    "topic[-5:]": "topic.read()[",
    "topic.read()['cups']": "row['cups'] for row in rows",
    "topic.read({'cups': 2})": 'topic.read("amount > 100")',
    "topic.write([1], mode='overwrite')": "topic.clear()",
    "topic.delete_records": "admin.delete_records(",
    "topic.clear(before=5)": "admin.delete_records(",
    "topic.delete_key": "topic.write([None], keys=",
    "topic.scan": "topic.scan_polars()",
    "topic.describe()[0].to_polars": "topic.partition(0).to_polars()",
    "topic.partition(0).write": "topic.write([1], partition=0)",
    "group.reset(topic='orders', to=0)": 'group.reset("orders", ',
    "group.reset(shift=-3)": "from pabal.admin import Shift",
    "cluster.consumer(idle_timeout='2s')": "consumer.read()",
    "consumer.read(6)": "consumer.read(limit=6)",
    "topic.aio.send": "cluster.aio.producer()",
    "topic.partitions = 6": "topic.add_partitions(total=6)",
    "topic.read(last=5)": "topic.tail(5)",
    "topic.read(keys=['ann'])": "key in [",
    "topic.read(columns=['cups'])": "topic.to_polars(columns=",
    "topic.count(by='partition')": "value_counts()",
    "topic.to_csv('orders.csv', index=False)": "metadata=False",
    "topic.write([1], sep=';')": 'delimiter=";"',
    "topic.get": "latest=True",
    "topic.config.set": 'topic.config["max.message.bytes"] = ',
    "topic.config.update(retention_ms=5)": "it takes changes, retention",
    "row.cups": "row['cups']",
    "row.get": "row.value.get",
    "pabal.explore.spread([row], 3)": "topic.read().keys",
    "pabal.explore.resize": "add_partitions(keys, before=3, after=4)",
    "pabal.explore.moves": "add_partitions(keys, before=3, after=4)",
    "pabal.partition_for": "pabal.explore.partition_for(",
    "cluster.elect_leaders": "cluster.admin().elect_leaders()",
    "topic.write([{'at': 5}], timestamp='at')": 'time="at"',
    "topic.write([1], timeout=5)": 'delivery_timeout_ms="5s"',
    "cluster.consumer(group='kitchen').commit(row)": "record.offset + 1",
    "cluster.producer(partitioner=lambda key: 0)": "as bytes",
    "topic.plot(['billing', 'audit'])": "topic.live(groups=",
    "topic.assert_count(0, within='2s')": 'after="kitchen"',
    "pabal.explore.spred": "did you mean spread?",
    "pabal.explore.compare([{'id': 1}], key='id', partitions=[3, 6])": "explore.advise(rows, keys=",
    "pabal.explore.spread(['ann'], num_partitions=3)": "did you mean partitions?",
    "pabal.explore.spread(['ann'], 3).hot_keys": "spread.hottest",
    "pabal.explore.spread(['ann'], 3).plot": "spread.save(",
    "pabal.explore.add_partitions(['ann'], 3, 4).plot": "growth.save(",
    "pabal.explore.add_partitions(['ann'], old=3, new=4)": "it takes keys, before, after",
    "producer.transaction(consumer=consumer)": "producer.send_offsets(consumer)",
    "cluster.capture": "cluster.worker().create(",
    "cluster.connector": "cluster.worker().create(",
    "worker.add": "worker.create(",
    "pabal.Retry": 'delay="30s"',
    "cluster.queue('orders', group='cooks', max_attempts=1)": "did you mean tries?",
    "queue.put": ".write(",
    "queue.dead_letters": "dlq.",
    "pabal.Link(cluster, cluster)": "tokyo.link(seoul)",
    "cluster.link(cluster, topic_config={})": "On the copy",
    "link.rehearse": "link.resume(truncate=True",
    "link.switchover": "link.promote()",
    "link.fail_over(dry_run=True).lost": "report.missing",
    "link.verify().ok": "assert link.verify()",
    "flow.sink_delta": 'mode="upsert"',
    "flow.group_by_dynamic": ".window(tumbling(",
    "program.table('orders', int).write_database": "SqliteSink(",
    "program.table('prices', int).collect": ".to_polars(latest=True)",
    "flow.group_by('value').len": ".agg(rows=pabal.streams.len())",
    "flow.group_by('value').sum": '.agg(col("cents").sum())',
    "program.wait_until_caught_up": "running = program.start(); running.wait_until_caught_up()",
    "program.stop": "running.stop()",
    "topic.size": "topic.size_bytes()",
    "topic.consumer_groups": "topic.groups()",
    "topic.to_jsonl": "Only the values",
    "topic.empty": "topic.count() == 0",
    "group.copy": ".reset(to=group)",
    "link.stop": "link.pause()",
    "cluster.consumer(timeout='2s')": 'while records := consumer.poll("2s")',
    # Python would accept these, with a misleading result.
    "topic.retention_ms = 5": 'topic.config["retention.ms"]',
    "group.offset = 0": "group.reset(",
    "{'cups': 2} not in topic": "in topic.read().values",
    "'tea' not in topic.partition(0)": "in topic.read().values",
    "'tea' not in topic.read()": "in topic.read().values",
}


@pytest.fixture(scope="module")
def names() -> Iterator[dict[str, Any]]:
    with (
        pabal.Cluster() as cluster,
        cluster.producer() as producer,
        cluster.consumer() as consumer,
        cluster.admin() as admin,
        cluster.worker() as worker,
        pabal.Cluster() as tokyo,
    ):
        topic = cluster.create_topic("orders")
        link = tokyo.link(cluster, topics="orders")
        link.wait_until_in_sync()
        cluster.group("kitchen").reset(topic, to="earliest")
        yield {
            "pabal": pabal,
            "cluster": cluster,
            "producer": producer,
            "consumer": consumer,
            "admin": admin,
            "topic": topic,
            "row": Row("orders", 0, 0, 0, "ann", {"cups": 2}),
            "group": cluster.group("kitchen"),
            "program": cluster.streams("shop"),
            "flow": cluster.streams("sums").stream("orders", int),
            "worker": worker,
            "queue": cluster.queue(cluster.create_topic("mails"), group="senders"),
            "link": link,
        }


@pytest.mark.parametrize("guess", GUESSES)
def test_the_error_shows_the_way(names: dict[str, Any], guess: str) -> None:
    with pytest.raises((AttributeError, TypeError), match=re.escape(GUESSES[guess])):
        exec(guess, names)


@pytest.mark.parametrize(
    "guess",
    [
        *("pabal.partition_of", "cluster.produce_many", "topic.create", "group.reassign"),
        *("topic.rate", "topic.drop", "topic.deleted", "group.skip", "group.remove"),
    ],
)
def test_a_name_that_is_only_similar_is_not_suggested(names: dict[str, Any], guess: str) -> None:
    with pytest.raises(AttributeError, match=r"has no attribute '\w+'$"):
        exec(guess, names)


def test_an_error_does_not_answer_another_question(names: dict[str, Any]) -> None:
    with pytest.raises(TypeError, match="'follow' for reading a topic; the options are"):
        names["topic"].tail(0, follow=True)
    with pytest.raises(ValueError, match='library="confluent-kafka"'):
        names["cluster"].client_settings("confluent-kafka")


def test_the_hints_leave_right_code_alone(names: dict[str, Any]) -> None:
    topic = names["cluster"].create_topic("cups")
    topic.write(["tea"])
    topic.note = "mine"
    (row,) = rows = topic.read()
    assert row in rows
    assert row in topic
    found = (type(names["group"].lag), topic.name.upper(), len(rows.values), topic.note)
    assert found == (int, "CUPS", 1, "mine")


def test_an_examination_has_the_skew_of_its_keys(names: dict[str, Any]) -> None:
    topic, keys = names["cluster"].create_topic("skewed", partitions=3), ["ann", "ann", "bob"]
    assert pabal.explore.examine(topic).skew == 1
    topic.write(keys, keys=keys)
    assert pabal.explore.examine(topic).skew == pabal.explore.spread(keys, 3).skew == 2


def test_a_dataclass_takes_the_serializer_that_the_error_names(names: dict[str, Any]) -> None:
    @dataclass
    class Order:
        cups: float

    topic = names["cluster"].create_topic("objects")
    with pytest.raises(TypeError, match='value_serializer="json"'):
        names["producer"].send(topic, Order(2))
    with names["cluster"].producer(value_serializer="json") as producer:
        producer.send_many(topic, [Order(2), {"orders": [Order(float("nan"))]}])
    assert topic.read().values == [{"cups": 2}, {"orders": [{"cups": None}]}]


def test_a_table_without_its_connectors_prefix_is_named(names: dict[str, Any]) -> None:
    names["cluster"].create_topic("shop.public.items")
    with pytest.raises(ValueError, match=r"no such topic; did you mean shop\.public\.items\?"):
        names["program"].table("items")


def test_untyped_json_is_exploded_after_the_cast_that_the_error_names() -> None:
    @dataclass
    class Post:
        tags: Any

    program = pabal.Streams("blog")
    posts = program.stream("posts", Post)
    with pytest.raises(ValueError, match=re.escape("col('tags').cast(list[str])")):
        posts.explode("tags")
    posts.with_columns(col("tags").cast(list[str])).explode("tags").to("out")
    assert program.apply(posts=[Post(["a", "b"])])["out"] == [{"tags": "a"}, {"tags": "b"}]


@pytest.mark.parametrize("kind", ["SqliteSource", "SqliteSink", "DuckdbSink"])
def test_a_url_is_not_taken_for_a_path(kind: str) -> None:
    with pytest.raises(ConfigError, match=r"not a URL: write '/srv/shop\.db'"):
        getattr(pabal.connect, kind)("sqlite:////srv/shop.db")


def test_too_few_partitions_are_explained_as_a_total(names: dict[str, Any]) -> None:
    topic = names["cluster"].create_topic("wide", partitions=3)
    with pytest.raises(pabal.errors.InvalidPartitionsError, match=r"add_partitions\(total=5\)"):
        topic.add_partitions(2)


def test_an_option_of_kafkas_tools_gets_ours(capsys: pytest.CaptureFixture[str]) -> None:
    parser = CommandParser()
    parser.add_argument("--since")
    with pytest.raises(SystemExit):
        parser.parse_args(["--from-beginning"])
    assert "; write --since earliest" in capsys.readouterr().err


def test_async_with_points_to_the_asyncio_client(names: dict[str, Any]) -> None:
    async def guess() -> None:
        async with names["producer"]:
            pass

    with pytest.raises((AttributeError, TypeError), match=r"cluster\.aio\.producer|__aexit__"):
        asyncio.run(guess())
    assert not hasattr(names["producer"], "__aenter__")
    assert "__aenter__" not in dir(names["producer"])


def test_the_lines_fit_the_signatures(names: dict[str, Any]) -> None:
    methods = dict(inspect.getmembers(pabal.Job, inspect.isfunction))  # Only the core makes jobs.
    stand_ins = {"job": type("Job", (), methods)(), "running": object.__new__(Running)}
    stand_ins["pabal_cluster"] = names["cluster"]
    stand_ins["spread"] = pabal.explore.spread(["ann"], 3)
    stand_ins["growth"] = pabal.explore.add_partitions(["ann"], 3, 4)
    stand_ins["application"] = object.__new__(Application)
    stand_ins["pabal_application"] = object.__new__(Applications)
    for line in (line for lines in LINES.values() for line in lines):
        for node in ast.walk(ast.parse(line)):
            if isinstance(node, ast.Call) and re.fullmatch(r"[\w.]+", ast.unparse(node.func)):
                owner, _, name = ast.unparse(node.func).rpartition(".")
                if owner in ("", "duckdb", "pytest.mark"):  # Not a part of pabal's classes.
                    continue
                found = eval(owner, {**names, **stand_ins})
                # The instance of a producer has a native `send`, without a signature.
                is_static = inspect.ismodule(found) or inspect.isclass(found)
                function = getattr(found if is_static else type(found), name)
                given = node.args if is_static else [found, *node.args]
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


def test_a_mixin_still_supplies_attributes(names: dict[str, Any]) -> None:
    class Echo:
        def __getattr__(self, name: str) -> str:
            return name

    class Mine(pabal.Admin, Echo):
        pass

    with Mine(names["cluster"]) as mine:
        assert mine.tea == "tea"


def test_dir_shows_only_public_names() -> None:
    assert {name for name in dir(pabal) if not name.startswith("__")} <= set(pabal.__all__)
