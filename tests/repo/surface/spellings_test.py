"""An address, a position, a duration and a serializer are written alike at every entry point."""

import argparse
import asyncio
import inspect
import io
import re
from collections.abc import Callable, Iterator
from contextlib import closing, redirect_stdout
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest import mock
from uuid import UUID

import pytest

import pabal
from pabal._cli.cli import _parser, main
from pabal._client import settings
from pabal._client.client_config import resolve
from pabal.streams import StreamsSettings
from repo.surface.signatures import entry_points
from support.clients_world import PATIENCE, fresh

NOW = datetime.now(UTC)
AGES = [timedelta(days=days) for days in (6, 5, 1, 0)]


def filled(cluster: pabal.Cluster) -> pabal.Cluster:
    with cluster.producer() as producer:
        times = [int((NOW - age).timestamp() * 1000) for age in AGES]
        producer.send_many("aged", list("0123"), timestamps=times)
    return cluster


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    """A secured one, so that its address alone is not enough."""
    with pabal.Cluster(security=pabal.Security(tls=True)) as running:
        yield filled(running)


@pytest.fixture(scope="module")
def plain() -> Iterator[pabal.Cluster]:
    with pabal.Cluster() as running:
        yield filled(running)


@pytest.fixture(params=["plain", pytest.param("secured", marks=pytest.mark.exhaustive)])
def either(
    request: pytest.FixtureRequest, plain: pabal.Cluster, cluster: pabal.Cluster
) -> pabal.Cluster:
    """For tests that make many clients, whose logins would take most of the time."""
    return plain if request.param == "plain" else cluster


def shell(cluster: pabal.Cluster, line: str, given: str = "") -> list[str]:
    login = ["-b", cluster.bootstrap_servers, "--command-config", str(cluster.client_properties())]
    out = io.TextIOWrapper(io.BytesIO())
    with (
        redirect_stdout(out),
        mock.patch("sys.stdin", io.TextIOWrapper(io.BytesIO(given.encode()))),
    ):
        assert main([*line.split(), *login]) == 0
    out.seek(0)
    return out.read().splitlines()


@pytest.mark.parametrize(
    ("names", "kind"),
    [
        ("(bootstrap_)?servers", "Address|Servers"),
        (r"(\w+_)?(de)?serializer", "Format"),
        (r"(\w+_)?timeout|grace|ttl|idle|patience", "Duration"),
        ("since", "Position"),
    ],
)
def test_arguments_of_one_kind_have_one_type(names: str, kind: str) -> None:
    declared = {
        f"{entry.__qualname__}({name})": str(parameter.annotation)
        for entry, parameters in entry_points().items()
        for name, parameter in parameters.items()
        if re.fullmatch(names, name)
    }
    assert declared
    assert [place for place, text in declared.items() if not re.search(kind, text)] == []


def test_whatever_takes_an_address_takes_a_cluster(cluster: pabal.Cluster) -> None:
    needs: dict[str, Any] = {"topic": "aged", "name": "aged", "count": 1, "id": "x", "group": "g"}
    uses: dict[str, Callable[[Any], Any]] = {
        "Admin": lambda admin: admin.list_topics(),
        "Consumer": lambda consumer: consumer.end_offsets(("aged", 0)),
        "Producer": lambda producer: producer.partitions_for("aged"),
        "Queue": lambda queue: queue.poll(0),
        "Search": list,
        "Streams": lambda program: program.stream("aged", int).head(1),
    }

    async def done(result: Any) -> None:
        if inspect.isawaitable(result):
            await result

    async def connect(entry: Any, parameters: dict[str, inspect.Parameter]) -> None:
        given = {
            name: needs[name]
            for name, one in parameters.items()
            if name in needs and one.default is one.empty
        }
        if entry.__name__ == "Queue":
            client = entry(cluster, "aged", **given)
        else:
            client = entry(bootstrap_servers=cluster, **given)
        await done(uses.get(entry.__name__, repr)(client))
        await done(getattr(client, "close", int)())

    takers = {
        one: known
        for one, known in entry_points().items()
        if "bootstrap_servers" in known and inspect.isclass(one)
    }
    assert {one.__name__ for one in takers} >= {*uses, "Worker", "Registry", "Console"}
    for entry, parameters in takers.items():
        asyncio.run(connect(entry, parameters))
    with pabal.Cluster() as other, other.admin() as admin:
        admin.create_link("seoul", cluster, topics="aged").wait_until_in_sync()


@pytest.mark.parametrize(
    ("position", "offset"),
    [
        ("earliest", 0),
        ("latest", 4),
        (1, 1),
        ("3d", 2),
        ("P3D", 2),
        (timedelta(days=3), 2),
        (NOW - timedelta(days=3), 2),
        ((NOW - timedelta(days=3)).date(), 2),
        ((NOW - AGES[1]).isoformat(), 1),
    ],
    ids=range(9),
)
def test_a_position(either: pabal.Cluster, position: Any, offset: int) -> None:
    topic, place = either.topic("aged"), ("aged", 0)
    for name, wanted in (("since", range(offset, 4)), ("until", range(offset))):
        bound = {name: position}
        newest, oldest = topic.search(**bound), topic.search(order="oldest", **bound)
        for records in (topic.read(**bound), newest[::-1], oldest):
            assert [one.offset for one in records] == list(wanted)
        if isinstance(position, int | str):
            assert shell(either, f"consume aged --{name} {position}") == [*map(str, wanted)]
    assert either.group("kitchen").reset(topic, to=position) == {place: offset}
    with pabal.Consumer(either, topic, since=position) as consumer:
        assert consumer.position(place) == offset
        consumer.seek(place, 3)
        consumer.seek(place, position)
        assert consumer.position(place) == offset
    if not isinstance(position, int):  # There, a number is a timestamp.
        with either.admin() as admin:
            assert list(admin.list_offsets("aged", position).values()) == [offset]


def test_times_that_are_out_of_order_and_pages(cluster: pabal.Cluster) -> None:
    name, seconds = fresh(), [5, 1, 9, 3, 7, 2, 6, 8, 4]
    topic = cluster.create_topic(name, config={"retention.ms": -1})
    with cluster.producer() as producer:
        producer.send_many(topic, map(str, seconds), timestamps=[one * 1000 for one in seconds])
    since, until = "1970-01-01T00:00:03Z", "1970-01-01T00:00:07Z"
    assert shell(cluster, f"consume {name} --since {since} --until {until}") == list("5364")
    for order, wanted in (("oldest", b"5364"), ("newest", b"4635")):
        page = topic.search(since=since, until=until, order=order, limit=2)
        rest = topic.search(since=since, until=until, order=order, start=page.report.rest)
        assert b"".join(one.value for one in page + rest) == wanted
    with pytest.raises(ValueError, match="swap them"):
        topic.search(since="1h", until="2h")


def test_groups_start_at_since(cluster: pabal.Cluster) -> None:
    with cluster.consumer("aged", group=fresh(), since="3d") as consumer:
        assert consumer.poll(PATIENCE)[0].offset == 2
    with closing(cluster.queue("aged", group=fresh(), since="earliest")) as queue:
        assert queue.poll(PATIENCE)[0].offset == 0
    with pytest.raises(ValueError, match=r"reset\(topic, to=2\)"):
        cluster.consumer("aged", group="kitchen", since=2)


def test_a_duration_in_every_setting(cluster: pabal.Cluster) -> None:
    kinds = [getattr(settings, name) for name in settings.__all__ if name.endswith("Settings")]
    for table in map(settings.table_of, [*kinds, StreamsSettings]):
        for name in (name for name in table if name.endswith("_ms")):
            assert resolve("", table, {name.removesuffix("_ms"): "1m30s"})[name] == 90_000
    name = fresh()
    shell(cluster, f"topic create {name} -c retention.ms=1m --timeout 1m")
    shell(cluster, f"config set topic {name} segment.ms=1m")
    config = cluster.topic(name).config
    config["delete.retention.ms"] = "1m"
    for setting in ("retention.ms", "segment.ms", "delete.retention.ms"):
        assert str(config[setting]) == "60000"


def test_a_duration_in_every_option() -> None:
    def options(parser: argparse.ArgumentParser) -> Iterator[Any]:
        for action in parser._actions:
            yield action
            if isinstance(action, argparse._SubParsersAction):
                for command in action.choices.values():
                    yield from options(command)

    timed = [one for one in options(_parser(None)) if one.metavar in ("DURATION", "SECONDS")]
    assert {one.type("1m30s") for one in timed} == {90}


@pytest.mark.parametrize(
    ("name", "value", "stored"),
    [
        ("json", [1], b"[1]"),
        ("string", "서울", "서울".encode()),
        ("long", 7, bytes(7) + b"\x07"),
        ("double", 2.0, b"\x40" + bytes(7)),
        ("uuid", UUID(int=7), b"00000000-0000-0000-0000-000000000007"),
    ],
)
def test_a_serializer(either: pabal.Cluster, name: Any, value: object, stored: bytes) -> None:
    topic = either.create_topic(fresh())
    with either.producer(value_serializer=name) as producer:
        producer.send(topic, value)
    topic.write([value], value_serializer=name)
    shell(either, f"produce {topic.name} --value-serializer {name}", str(value))
    assert [one.value for one in topic.search()] == [stored] * 3
    assert topic.read(value_deserializer=name).values == [value] * 3
    assert shell(either, f"consume {topic.name} --value-deserializer {name}") == [str(value)] * 3
    with either.consumer(topic, value_deserializer=name) as consumer:
        assert [one.value for one in consumer.read()] == [value] * 3
    where = pabal.explore.partition_for
    assert where(value, 1000, key_serializer=name) == where(stored, 1000)


def test_a_cluster_makes_a_program_with_the_same_spellings(cluster: pabal.Cluster) -> None:
    program = cluster.streams(fresh(), since="earliest", commit_interval="50ms")
    numbers = program.stream("aged", int, value_deserializer="json", idle="1h")
    numbers.to("longs", value_serializer="long")
    program.run(until="end")
    longs = cluster.topic("longs")
    cluster.wait_until(lambda: longs.read(value_deserializer="long").values == [0, 1, 2, 3])
