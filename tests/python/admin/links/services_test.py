"""Registries, workers, sinks and consumers notice that a fail-over or the way back cut a log."""

import json
import sqlite3
from contextlib import closing
from dataclasses import dataclass

import pytest

from pabal.admin._internal_topics.clients import Clients
from pabal.admin._internal_topics.table import Table, latest_values
from pabal.connect import ConnectorFailed, Source, SourceRecord, SqliteSink
from pabal.registry_client import RegistryClient, RegistryError
from python.admin.links.inspection import send


def register(registry, name):
    schema = {"type": "record", "name": name, "fields": []}
    return RegistryClient(registry.url).register(name, schema).id


def meaning(registry, schema_id):
    try:
        return json.loads(RegistryClient(registry.url).schema(schema_id).text)["name"]
    except RegistryError:
        return None


@pytest.mark.parametrize("is_used_in_tokyo", [False, True])
def test_no_schema_id_gets_a_second_meaning(seoul, tokyo, link, is_used_in_tokyo):
    with seoul.registry() as old:
        ids = {"kept": register(old, "kept")}
        link.wait_until_in_sync()
        link.fail_over()
        ids["lost"] = register(old, "lost")
        with tokyo.registry() as new:
            if is_used_in_tokyo:
                ids["moved"] = register(new, "moved")
            back = link.reverse(discard=True)
            back.wait_until_in_sync()
            back.fail_over()
            ids["lost_in_tokyo"] = register(new, "lost_in_tokyo")
        ids["returned"] = register(old, "returned")
        assert register(old, "next") == ids["returned"] + 1
        assert {name: meaning(old, one) for name, one in ids.items()} == {
            name: None if name.startswith("lost") else name for name in ids
        }


def test_a_lost_schema_can_be_imported_with_its_id(seoul, tokyo, link):
    with seoul.registry() as old:
        link.wait_until_in_sync()
        link.fail_over()
        lost = register(old, "lost")
    with tokyo.registry() as new:
        register(new, "other")
        client = RegistryClient(new.url)
        client.request("PUT", "/mode/lost", {"mode": "IMPORT"})
        schema = json.dumps({"type": "record", "name": "lost", "fields": []})
        client.request("POST", "/subjects/lost/versions", {"schema": schema, "id": lost})
        assert meaning(new, lost) == "lost"


@dataclass
class Count(Source[int]):
    def read(self, offset):
        if not offset:
            yield SourceRecord("numbers", "1", offset=1)


def test_the_reports_name_registries_and_sources(seoul, tokyo):
    with seoul.registry(), seoul.worker() as worker:
        worker.create("counter", Count())
        worker.wait_until_caught_up()
    link = tokyo.link(seoul, topics="numbers")
    link.wait_until_in_sync()
    for report in (link.promote(dry_run=True), link.fail_over(dry_run=True)):
        assert "would give the schema ids in the records to other schemas" in str(report)
        assert "would start from the beginning" in str(report)
    link.alter(topics=".*")
    link.wait_until_in_sync()
    assert "version numbers" not in str(link.promote(dry_run=True))
    assert "does reuse version numbers" in str(link.fail_over(dry_run=True))
    report = link.fail_over()
    assert "does reuse version numbers" in str(report)
    assert any(note.endswith("last commits: counter") for note in report.notes)


def test_the_table_of_a_worker_forgets_what_the_way_back_cuts(seoul, tokyo, link):
    send(seoul, "1", key=b"kept")
    link.wait_until_in_sync()
    link.fail_over()
    send(seoul, "2", key=b"lost")
    send(tokyo, "3", key=b"new")
    with (
        closing(Clients(seoul.bootstrap_servers, {}, 60)) as clients,
        closing(Table(clients, "orders", {}, latest_values)) as table,
    ):
        assert table.read(60) == {b"kept": b"1", b"lost": b"2"}
        link.reverse(discard=True)
        seoul.wait_until(lambda: table.follow() == {b"kept": b"1", b"new": b"3"})


def test_a_wait_forgets_what_the_way_back_cuts(seoul, tokyo, link):
    send(seoul, "kept")
    link.wait_until_in_sync()
    link.fail_over()
    send(seoul, "lost")
    send(tokyo, "new", "newer")

    def cut_once_it_is_read(row):
        if row.value == "lost":
            link.reverse(discard=True)
        return True

    rows = seoul.topic("orders").wait_for(3, where=cut_once_it_is_read, timeout=60)
    assert [row.value for row in rows] == ["kept", "new", "newer"]


class Archive:
    """A sink whose target outlasts the clusters."""

    def __init__(self, path):
        self._path = path

    def start(self, worker):
        worker.create("archive", SqliteSink(self._path), topics=["orders"])

    def copy(self, cluster):
        with cluster.worker() as worker:
            self.start(worker)
            worker.wait_until_caught_up()

    def numbers(self):
        with closing(sqlite3.connect(self._path)) as database:
            return sorted(one for (one,) in database.execute("select n from orders"))


@pytest.fixture
def archive(tmp_path):
    return Archive(tmp_path / "archive.db")


def order(cluster, numbers):
    send(cluster, *(json.dumps({"n": one}) for one in numbers))


def lose_two_archived_orders(seoul, link, archive):
    order(seoul, [0])
    archive.copy(seoul)
    link.wait_until_in_sync()
    link.fail_over()
    order(seoul, [1, 2])
    archive.copy(seoul)


@pytest.mark.parametrize("count", [0, 5])
@pytest.mark.parametrize("is_back", [False, True])
def test_a_sink_goes_on_from_the_fail_over(seoul, tokyo, link, archive, count, is_back):
    lose_two_archived_orders(seoul, link, archive)
    order(tokyo, range(3, 3 + count))
    if is_back:
        link.reverse(discard=True).promote()
    home = seoul if is_back else tokyo
    archive.copy(home)
    order(home, [3 + count])
    archive.copy(home)
    assert archive.numbers() == [*range(4 + count)]


def test_a_sink_warns_if_it_may_repeat_records_after_two_moves(seoul, tokyo, link, archive, caplog):
    order(seoul, [0])
    archive.copy(seoul)
    link.promote()
    back = link.reverse()
    order(tokyo, [1, 2])
    back.wait_until_in_sync()
    back.fail_over()
    archive.copy(tokyo)
    archive.copy(seoul)
    assert "if the sink ran before the next move, at 4, it repeats records" in caplog.text


@pytest.mark.parametrize("has_run", [False, True])
def test_the_end_of_a_drill_names_a_sink_that_has_run(seoul, tokyo, link, archive, has_run):
    order(seoul, [0])
    archive.copy(seoul)
    link.wait_until_in_sync()
    link.fail_over()
    order(tokyo, [1, 2])
    if has_run:
        archive.copy(tokyo)
    notes = link.resume(truncate=True, discard=True).notes
    named = [one for one in notes if one.startswith("sink archive has written to its target")]
    assert ["orders-0 from offset 1" in one for one in named] == [True] * has_run


def test_a_sink_without_its_group_stops(seoul, tokyo, archive):
    lose_two_archived_orders(seoul, tokyo.link(seoul, topics="orders", groups=[]), archive)
    order(tokyo, range(3, 8))
    with tokyo.worker() as worker:
        archive.start(worker)
        with pytest.raises(ConnectorFailed, match="orders-0, which has failed over at offset 1"):
            worker.wait_until_caught_up()
    assert archive.numbers() == [0, 1, 2]


def test_a_sink_without_its_group_stops_at_a_move_before_the_log(seoul, tokyo, archive):
    link = tokyo.link(seoul, topics="orders")
    order(seoul, [0])
    link.promote()
    order(tokyo, [1, 2, 3])
    archive.copy(tokyo)
    with tokyo.admin() as admin:
        admin.delete_records({("orders", 0): 2})
        admin.delete_group("connect-archive")
    order(tokyo, [4])
    with pytest.raises(ConnectorFailed, match="has failed over since, at offset 2 or before"):
        archive.copy(tokyo)
    assert archive.numbers() == [*range(4)]


def test_a_running_sink_and_consumer_follow_the_way_back(seoul, tokyo, archive, caplog):
    link = tokyo.link(seoul, topics="orders")
    with seoul.worker() as worker, seoul.consumer("orders") as consumer:
        archive.start(worker)
        order(seoul, [0])
        link.wait_until_in_sync()
        link.fail_over()
        order(seoul, [1, 2])
        order(tokyo, range(3, 8))
        worker.wait_until_caught_up()
        assert len([*consumer.read()]) == 3
        link.reverse(discard=True).wait_until_in_sync()
        seen = []
        seoul.wait_until(lambda: seen.extend(consumer.poll(0.01)) or len(seen) >= 5)
        assert [json.loads(one.value)["n"] for one in seen] == [3, 4, 5, 6, 7]
        assert (
            "orders-0 was truncated to offset 1 after the consumer had read up to 3" in caplog.text
        )
        seoul.wait_until(lambda: archive.numbers() == [*range(8)])
