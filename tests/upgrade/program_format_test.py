"""Samples of the entries from which a program's format follows."""

import pytest

import pabal
from pabal.streams.live.clients import Clients
from pabal.streams.live.program_topic import ProgramTopic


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
