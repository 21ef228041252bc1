"""Samples of the entries that formats 9 and 10 add to a program's topic, and of earlier ones."""

from dataclasses import make_dataclass

import pytest

import pabal
from pabal._cli.cli import main
from pabal.explore import partition_for
from pabal.streams import col
from pabal.streams._functions.code_digest import code_of
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import ProgramTopic


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as started:
        started.create_topic("sales").write({"id": 7})
        yield started


@pytest.mark.parametrize(
    ("name", "entries", "number"),
    [
        ("new", {}, 9),
        ("listed", {"format": '{"number": 9}', "joins": '{"by_key": []}'}, 9),
        ("eight", {"joins": '{"by_key": []}'}, 8),
        ("upgraded", {"joins": '{"by_key": ["staff-join-staff"]}'}, 7),
        ("seven", {"version": '{"results": [], "sources": ["sales"]}'}, 7),
    ],
)
def test_a_program_keeps_its_format_until_a_reset(cluster, name, entries, number):
    def stored():
        with Clients(cluster, {}) as clients:
            return ProgramTopic(clients, name, {*clients.admin.list_topics()}).format

    listing = cluster.create_topic(f"{name}-program", partitions=2, compact=True)
    for key, value in entries.items():
        listing.write([value.encode()], keys=[key.encode()], partition=0)
    program = cluster.streams(name, application_server="off")
    program.stream("sales").to(f"{name}-copy")
    program.run(until="end")
    assert stored() == number
    program.reset()
    assert stored() == 9


def test_a_program_goes_on_with_its_stored_outlines_and_partitioner(cluster):
    out = cluster.create_topic("counts", partitions=3, compact=True)
    program = cluster.streams("shop", application_server="off")
    sales = program.stream("sales", make_dataclass("Sale", [("id", int)]))
    sales.filter(col("id") > 0).group_by("id").agg(n=col("id").len()).to("counts")
    program.run(until="end")
    outlines = ["87e7d88da793df8c", "7eb1558fea98eafa"]
    version = {"results": [], "sources": ["sales"], "outlines": outlines, "python": "3.9"}
    entries = {"version": version, "partitioner/counts": {"name": "librdkafka"}}
    cluster.topic("shop-program").write([*entries.values()], keys=[*entries], partition=0)
    cluster.topic("sales").write([{"id": number} for number in range(10, 30)])
    program.run(until="end")
    placed = [record for record in out.read() if record.value["id"] >= 10]
    assert len(placed) == 20
    for record in placed:
        assert record.partition == partition_for(str(record.key), 3, partitioner="librdkafka")


def test_a_stored_failure_is_reported_until_the_next_start(cluster, capsys):
    program = cluster.streams("failed", application_server="off")
    program.stream("sales").to("failed-copy")
    program.run(until="end")
    listing = cluster.topic("failed-program")
    listing.write([b'{"error": "the disk is full"}'], keys=[b"failure"], partition=0)
    check = ["cluster", "check", "-b", cluster.bootstrap_servers]
    assert main(check) == 1
    assert "Program failed has failed: the disk is full" in capsys.readouterr().out
    program.run(until="end")
    assert main(check) == 0


def is_large(sale):
    return sale["id"] > 5


def test_the_digest_of_a_function_is_the_one_that_format_10_stores():
    assert code_of(is_large).digest == "77ce706ac4251636"
