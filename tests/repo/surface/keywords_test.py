"""One idea has one keyword, which works wherever the idea does."""

import argparse
import asyncio
import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import polars as pl
import pytest

import pabal
from pabal._cli.cli import _parser, main
from pabal.streams import TestDriver
from repo.surface.signatures import keywords
from support.clients_world import PATIENCE, fresh

# For each keyword, the signs that a signature has its idea. A signature is written as
# "Class.method name:annotation name:annotation ".
IDEAS = {
    "time": r" (time|at|timestamp|time_column|event_time):(Mapping\[)?str\b",
    "limit": r" (n|max_records|max_rows|max_messages|top|ranges):",
    "where": r" (filter|predicate|query):| since:.* partitions:| partition:.* since:",
    "retention": r" replication_factor:.* config:|^(TopicConfig.update|Admin.alter_configs) ",
    "dry_run": r" (validate_only|check_only|pretend|preview|execute|exist_ok|total):",
}
OPTIONS = {
    "--limit": {"--count", "--max-rows", "--max-records", "--max-messages"},
    "--where": {"--filter", "--grep"},
    "--dry-run": {"--validate-only", "--check", "--execute"},
}
NOON = datetime(2026, 1, 1, 12, tzinfo=UTC)


@pytest.mark.parametrize("keyword", IDEAS)
def test_each_signature_with_the_idea_has_its_keyword(keyword: str) -> None:
    with_idea = []
    for entry, known in keywords().items():
        arguments = "".join(f"{name}:{annotation} " for name, annotation in known.items())
        if re.search(IDEAS[keyword], f"{entry.__qualname__} {arguments}"):
            with_idea.append(entry)
    assert len(with_idea) > 2
    assert [entry.__qualname__ for entry in with_idea if keyword not in keywords()[entry]] == []


def test_each_command_with_the_idea_has_its_option() -> None:
    def commands(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
        yield parser
        for action in parser._actions:
            if isinstance(action, argparse._SubParsersAction):
                for command in action.choices.values():
                    yield from commands(command)

    lacking = {
        command.prog
        for command in commands(_parser(None))
        for option, others in OPTIONS.items()
        if others & (known := command._option_string_actions.keys()) and option not in known
    }
    assert lacking == {"pabal perf produce", "pabal perf consume"}  # Their counts are exact.


@pytest.fixture
def orders(cluster: pabal.Cluster) -> pabal.Topic:
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write({"cups": cups} for cups in range(6))
    return topic


def test_time(cluster: pabal.Cluster) -> None:
    @dataclass
    class Order:
        at: datetime

    topic, rows = cluster.create_topic(fresh(), config={"retention.ms": -1}), [{"at": NOON}]
    topic.write(rows, time="at")
    topic.write(rows, time=NOON)
    assert topic.to_polars()["timestamp"].to_list() == [NOON, NOON]

    program = pabal.Streams("shop")
    program.stream("time", Order).select(at=pabal.streams.record.timestamp).to("out")
    assert program.apply({"time": rows}, time={"time": "at"})["out"] == rows
    assert len(program.apply(time=rows)["out"]) == 1  # Here it names the topic.
    driver = TestDriver(program)
    driver.send_many("time", rows, time="at")
    assert driver.read("out") == rows


def test_limit(cluster: pabal.Cluster, orders: pabal.Topic) -> None:
    async def awaited() -> list[Any]:
        async with (
            cluster.aio.consumer(orders, since="earliest") as consumer,
            cluster.aio.queue(orders, group=fresh()) as queue,
        ):
            polls = (consumer.poll, consumer.poll_arrow, queue.poll)
            read = [record async for record in consumer.read(limit=1)]
            return [read] + [await poll(PATIENCE, limit=1) for poll in polls]

    flow = cluster.streams(fresh()).stream(orders)
    reads = (orders.read, orders.head, orders.tail, orders.search, orders.to_polars, flow.head)
    results = [read(limit=1) for read in reads] + asyncio.run(awaited())
    with (
        cluster.consumer(orders, since="earliest") as consumer,
        cluster.queue(orders, group=fresh()) as queue,
    ):
        for poll in (consumer.poll, consumer.poll_arrow, queue.poll):
            results.append(poll(PATIENCE, limit=1))
        for poll in (consumer.poll, queue.poll):
            with pytest.raises(TypeError, match="limit and max_records are the same argument"):
                poll(limit=1, max_records=2)
    assert set(map(len, results)) == {1}


def test_a_group_continues_after_a_limited_read(
    cluster: pabal.Cluster, orders: pabal.Topic
) -> None:
    group = fresh()
    for limit, offsets in ((0, []), (2, [0, 1]), (1, [2]), (9, [3, 4, 5])):
        with cluster.consumer(orders, group=group) as consumer:
            assert [record.offset for record in consumer.read(limit=limit)] == offsets


@pytest.mark.parametrize("where", ["cups > 2", pl.col("cups") > 2, lambda row: row["cups"] > 2])
def test_where_in_a_lazy_frame(orders: pabal.Topic, where: Any) -> None:
    lazy = orders.scan_polars(where=where)
    assert lazy.collect().equals(orders.to_polars(where=where))
    assert lazy.filter(pl.col("cups") < 5).collect()["cups"].to_list() == [3, 4]
    assert lazy.head(2).select("offset").collect()["offset"].to_list() == [3, 4]


@pytest.mark.parametrize(
    "where",
    [
        "cups > 2",
        pabal.streams.col("cups") > 2,
        pl.col("cups") > pl.col("cups").mean(),
        pl.col("_offset") > 2,
        lambda row: row["cups"] > 2,
    ],
)
def test_each_reader_of_a_topic_takes_each_filter(orders: pabal.Topic, where: Any) -> None:
    first = orders.search(where, limit=2)
    for records in (
        orders.read(where),
        orders.wait_for(3, where),
        orders.assert_count(3, where),
        orders.search(where, order="oldest", partitions=iter([0])),
        reversed(first + orders.search(where, start=first.report.rest)),
    ):
        assert [record.offset for record in records] == [3, 4, 5]
    assert orders.search(where, key="ann") == []
    lazy = orders.scan_polars(where, columns=["offset"])
    assert lazy.collect()["offset"].to_list() == [3, 4, 5]


def test_a_wait_outlasts_a_missing_column(orders: pabal.Topic) -> None:
    is_paid = pl.col("state").str.contains("paid")
    with pytest.raises(pl.exceptions.ColumnNotFoundError):
        orders.assert_count(0, is_paid)

    def pay(cups: pl.Series) -> pl.Series:
        if len(orders) == 6:
            orders.write([{"cups": 9, "state": "paid"}])
        return cups

    with pytest.raises(pl.exceptions.ColumnNotFoundError, match="state"):
        orders.wait_for(where=is_paid, timeout=2)
    is_late = pl.col("cups").map_batches(pay, pl.Int64) == 9  # It arrives during the wait.
    assert orders.wait_for(where=is_late) == orders.assert_count(1, is_paid)


def test_where_in_a_live_search(orders: pabal.Topic) -> None:
    (record,) = orders.search(lambda row: row["cups"] > 2, order="live", since=0, limit=1)
    assert record.offset == 3
    with pytest.raises(ValueError, match="a live search has no end"):
        orders.search(pl.col("cups") > 2, order="live")


def test_retention(cluster: pabal.Cluster) -> None:
    name = fresh()

    def shell(command: str, *words: str) -> int:
        return main(["topic", command, name, *words, "-b", cluster.bootstrap_servers])

    assert shell("create", "--retention", "1s") == 0
    config = cluster.topic(name).config
    assert config.overrides == {"retention.ms": "1000"}
    assert shell("alter", "--retention", "2s") == 0
    assert config.overrides == {"retention.ms": "2000"}
    config.update(retention="3s")
    assert config.overrides == {"retention.ms": "3000"}
    with cluster.admin() as admin:
        admin.alter_configs("topic", name, retention="4s")
    assert shell("alter", "--retention", "5") == 1  # Seconds, or Kafka's milliseconds?
    config["cleanup.policy"] = "compact"
    with pytest.raises(ValueError, match="no effect on a topic that is only compacted"):
        config.update(retention="6s")
    assert config["retention.ms"] == "4000"
    config.update({"cleanup.policy": "compact,delete"}, retention="7s")
    assert config["retention.ms"] == "7000"


def test_dry_run(cluster: pabal.Cluster, orders: pabal.Topic) -> None:
    with cluster.admin() as admin:

        def state() -> list[object]:
            features = admin.describe_features().finalized
            return [admin.list_topics(), orders.config.overrides, admin.describe_quotas(), features]

        before = state()
        admin.create_topic(fresh(), dry_run=True)
        admin.alter_configs("topic", orders, retention="1s", dry_run=True)
        admin.alter_quotas({"user": "ann"}, {"producer_byte_rate": 1}, dry_run=True)
        admin.update_features({"group.version": 0}, downgrade="safe", dry_run=True)
        admin.create_partitions(orders, 9, dry_run=True)
        cluster.create_topic(fresh(), dry_run=True)
        orders.add_partitions(9, dry_run=True)
        assert state() == before
        assert orders.partitions < 9
