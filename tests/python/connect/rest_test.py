"""Kafka Connect's REST interface, served by a worker."""

from __future__ import annotations

import json
import sqlite3
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from pabal import Cluster
from pabal.connect import ConnectorFailed, SqliteSource, Worker
from python.connect.samples import values_of

CLASS = "python.connect.samples:Numbers"
CONFIG = {"connector.class": CLASS, "tasks.max": "1", "limit": "2"}
NEW = {"name": "in", "config": CONFIG}


class Client:
    def __init__(self, worker: Worker) -> None:
        self.address = worker.serve().removeprefix("http://")

    def __call__(self, line: str, body: object = None, status: int = 200, **headers: str) -> Any:
        with closing(HTTPConnection(self.address, timeout=60)) as connection:
            connection.request(*line.split(), None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            data = response.read().decode()
        assert response.status == status, data
        return json.loads(data) if data.startswith(("{", "[")) else data


@pytest.fixture
def rest(worker: Worker) -> Client:
    return Client(worker)


def test_the_life_of_a_connector(cluster: Cluster, worker: Worker, rest: Client) -> None:
    assert rest("POST /connectors", NEW, 201)["config"] == {**CONFIG, "name": "in"}
    rest("POST /connectors", NEW, 409)
    rest("PATCH /connectors/in/config", {"limit": "3", "tasks.max": None})
    worker.wait_until_caught_up()
    assert rest("GET /connectors/in/config").keys() == {"name", "connector.class", "limit"}
    assert rest("GET /connectors?expand=status&expand=info") == {
        "in": {"status": rest("GET /connectors/in/status"), "info": rest("GET /connectors/in")}
    }
    assert rest("GET /connectors/in/tasks")[0]["id"] == {"connector": "in", "task": 0}
    assert rest("GET /connectors/in/topics") == {"in": {"topics": ["numbers"]}}
    rest("PUT /connectors/in/topics/reset", status=202)
    assert rest("GET /connectors/in/topics") == {"in": {"topics": []}}
    assert 'state{connector="in",state="RUNNING",task="0"} 1' in rest("GET /metrics")

    rest("PUT /connectors/in/pause", status=202)
    assert rest("GET /connectors/in/tasks/0/status")["state"] == "PAUSED"
    rest("DELETE /connectors/in/offsets", status=400)
    rest("PUT /connectors/in/stop", status=204)
    rest("DELETE /connectors/in/offsets")
    assert rest("GET /connectors/in/offsets") == {"offsets": []}
    offsets = {"offsets": [{"partition": {"part": 0}, "offset": {"value": 2}}]}
    rest("PATCH /connectors/in/offsets", offsets)
    rest("PUT /connectors/in/resume", status=202)
    rest("POST /connectors/in/tasks/0/restart", status=204)
    rest("POST /connectors/in/restart?includeTasks=true&onlyFailed=true", status=202)
    rest("POST /connectors/in/restart", status=204)
    worker.wait_until_caught_up()
    assert b"".join(values_of(cluster, "numbers")) == b"0122"
    rest("DELETE /connectors/in", status=204)
    assert rest("GET /connectors") == []


def test_every_worker_of_a_group_answers(cluster: Cluster) -> None:
    first, second = (Client(cluster.worker(group="shop")) for _ in range(2))
    first("POST /connectors", {**NEW, "initial_state": "STOPPED"}, 201)
    assert second("GET /connectors/in/status")["connector"]["state"] == "STOPPED"
    second("PUT /connectors/in/config", {**CONFIG, "limit": "9"})
    assert first("GET /connectors/in/config")["limit"] == "9"
    assert first("GET /")["kafka_cluster_id"] == cluster.cluster_id
    assert second("GET /health")["status"] == "healthy"


def test_a_patch_keeps_a_secret_that_is_not_shown(rest: Client) -> None:
    rest("PUT /connectors/in/config", {**CONFIG, "token": "s3cr3t"}, 201)
    assert rest("PATCH /connectors/in/config", {"limit": "3"})["config"]["token"] == "[hidden]"


def test_wrong_requests_change_nothing(rest: Client) -> None:
    rest("POST /connectors", NEW, 403, Origin="http://shop.example")
    for wrong in ({"name": " "}, {"name": [1]}, {"config": []}, {"initial_state": "GONE"}):
        assert rest("POST /connectors", {**NEW, **wrong}, 400)["error_code"] == 400
    rest("PUT /connectors/in/config", {**CONFIG, "name": "other"}, 400)
    rest("PUT /connectors/in/pause", status=404)
    assert rest("GET /connectors") == []
    rest("POST /connectors", {**NEW, "initial_state": "STOPPED"}, 201)
    rest("GET /connectors/in/tasks/x/status", status=404)
    for offsets in (7, [7], [{"partition": 7, "offset": 7}]):
        rest("PATCH /connectors/in/offsets", {"offsets": offsets}, 400)


def test_plugins_are_listed_and_validated(rest: Client) -> None:
    plugins = {one["class"]: one["type"] for one in rest("GET /connector-plugins")}
    assert plugins["io.debezium.connector.postgresql.PostgresConnector"] == "source"
    for name in plugins:
        assert rest(f"GET /connector-plugins/{name}/config")
    validate = f"PUT /connector-plugins/{CLASS}/config/validate"
    result = rest(validate, {**CONFIG, "token": "s3cr3t"})
    assert result["error_count"] == 0 and "s3cr3t" not in str(result)
    values = [one["value"] for one in rest(validate, {"limit": "many"})["configs"]]
    assert [value["name"] for value in values if value["errors"]] == ["limit"]


def test_the_level_of_a_logger(rest: Client, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "pabal.connect")  # Restores the level after the test.
    assert rest("PUT /admin/loggers/pabal.connect", {"level": "debug"}) == ["pabal.connect"]
    assert rest("GET /admin/loggers")["pabal.connect"]["level"] == "DEBUG"
    rest("PUT /admin/loggers/pabal.connect", {"level": "loud"}, 400)
    rest("GET /admin/loggers/nothing", status=404)


def test_names_may_have_any_characters(cluster: Cluster, worker: Worker, rest: Client) -> None:
    names = ["café 1", "cafè 1", 'a/b?c%20#"\\', "주문"]
    for name in names:
        rest("POST /connectors", {"name": name, "config": CONFIG}, 201)
        assert rest(f"GET /connectors/{quote(name, safe='')}/status")["name"] == name
    worker.wait_until_caught_up(retries=0)
    assert len(values_of(cluster, "numbers")) == 2 * len(names)
    assert 'connector="a/b?c%20#\\"\\\\"' in rest("GET /metrics")
    topics = {worker._definitions[name].dead_letter_topic for name in names}
    assert len(topics) == len(names) and all(topic.isascii() for topic in topics)
    rest("POST /connectors", {"name": "a\nb", "config": CONFIG}, 400)


def test_snapshots_and_problems(
    cluster: Cluster, worker: Worker, rest: Client, tmp_path: Path
) -> None:
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.executescript(
            """create table orders (id integer primary key); insert into orders values (1), (2);
            create table nulls (id text primary key); insert into nulls values (null), (null)"""
        )
    worker.create("shop", SqliteSource(tmp_path / "db"))
    for body, count in ((None, 2), ({"keys": [{"id": 2}]}, 3), ({}, 5)):
        if body is not None:
            rest("POST /connectors/shop/snapshots", {"table": "orders", **body}, 202)
        with pytest.raises(ConnectorFailed, match="problem with nulls"):
            worker.wait_until_caught_up()
        assert len(values_of(cluster, "shop.orders")) == count
    assert "problem with nulls" in rest("GET /connectors/shop/status")["tasks"][0]["trace"]
    for body in ({}, {"table": "order"}, {"table": "orders", "keys": [{"number": 1}]}):
        rest("POST /connectors/shop/snapshots", body, 400)
