"""Kills the worker, the databases and brokers while a table is copied through a topic.

``PABAL_CAPTURE_CHANGES=1000000`` makes it a long run, with each kind of kill five times.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Any

import psycopg
import pymysql
import pytest

import pabal
from pabal._host import watchdog
from python.connect.databases import Mariadb, Postgres, Server
from python.connect.samples import QUICK_BROKERS
from python.connect.waiting import wait_for

CHANGES = int(os.environ.get("PABAL_CAPTURE_CHANGES", "12000"))
VICTIMS = ["worker", "database", "broker"] * min(5, 1 + CHANGES // 100_000)
ROWS = 100  # That a transaction inserts. It also updates or deletes those of the one before.
TRANSACTIONS = CHANGES // (2 * ROWS)
TIMEOUT = 240


class WorkerProcess:
    """The command ``pabal connect run``."""

    def __init__(self, cluster: pabal.Cluster, configs: dict[str, Any], folder: Path) -> None:
        self.command = [sys.executable, "-m", "pabal", "connect", "run"]
        for name, config in configs.items():
            (folder / f"{name}.json").write_text(json.dumps({"name": name, "config": config}))
            self.command.append(str(folder / f"{name}.json"))
        self.command += ["--bootstrap-server", cluster.bootstrap_servers]

    def start(self) -> None:
        self.process = subprocess.Popen(self.command)
        watchdog.watch_process(self.process.pid)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def catch_up(cluster: pabal.Cluster, configs: dict[str, Any]) -> None:
    with cluster.worker(timeout=TIMEOUT) as worker:
        for name, config in configs.items():
            worker.create(name, config)
        worker.wait_until_caught_up(timeout=TIMEOUT)
        assert not any(status.rejected for status in worker.statuses().values())


def query(server: Server, database: str, statement: str) -> list[Any]:
    with server.connect(database) as connection, connection.cursor() as cursor:
        cursor.execute(statement)
        return list(cursor.fetchall()) if cursor.description else []


def write(server: Server, database: str, last: int) -> None:
    """Commits each transaction up to the number ``last`` once, however the server ends."""

    def attempt() -> bool:
        try:
            ((rows,),) = query(server, database, "select coalesce(max(id) + 1, 0) from orders")
            with closing(server.connect(database)) as connection:
                execute = connection.cursor().execute
                for first in range(rows, (last + 1) * ROWS, ROWS):
                    values = ", ".join(f"({n}, 'tea {n}', 0.5)" for n in range(first, first + ROWS))
                    earlier = f"id between {first - ROWS} and {first - 1}"
                    execute("begin")
                    execute(f"insert into orders (id, item, price) values {values}")
                    execute(f"delete from orders where {earlier} and mod(id, 5) = 0")
                    execute(f"update orders set price = price + id + 1 where {earlier}")
                    execute("commit")
        except (psycopg.OperationalError, pymysql.OperationalError):
            return False
        return True

    wait_for(attempt, timeout=TIMEOUT)


def histories(cluster: pabal.Cluster, topic: str) -> Counter[bytes]:
    """Counts the keys by the operations of their records, in order."""
    by_key: dict[bytes, bytes] = {}
    with cluster.consumer(
        isolation_level="read_committed", auto_offset_reset="earliest"
    ) as consumer:
        ends = {(topic, n): end for n, (_, end) in enumerate(cluster.topic(topic).offsets())}
        consumer.assign(list(ends))
        while any(consumer.position(place) < end for place, end in ends.items()):
            for record in consumer.poll(0.1):
                by_key[record.key] = by_key.get(record.key, b"") + dict(record.headers)["op"][:1]
    return Counter(by_key.values())


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_no_change_is_lost_or_repeated(
    kind: str, postgres: Postgres, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    request.getfixturevalue(kind)  # For its skip.
    with ExitStack() as stack:
        server = stack.enter_context(Postgres() if kind == "postgres" else Mariadb())
        target = server if kind == "postgres" else postgres
        shop, copy = server.create_database(), target.create_database()
        columns = "id integer primary key, item text, price decimal(12, 2)"
        query(server, shop, f"create table orders ({columns})")
        write(server, shop, 0)

        cluster = stack.enter_context(pabal.Cluster(3, isolation="process", config=QUICK_BROKERS))
        schema = "public" if kind == "postgres" else shop
        topic = cluster.create_topic(f"shop.{schema}.orders", partitions=3)
        configs = {
            "shop": {
                "class": "postgres" if kind == "postgres" else "mysql",
                "dsn": server.dsn(shop),
                "repair": False,  # Its records would hide a lost change.
            },
            "copy": {
                "class": "postgres",
                "dsn": target.dsn(copy),
                "topics": [topic.name],
                "table": "orders",
            },
        }
        catch_up(cluster, configs)
        worker = WorkerProcess(cluster, configs, tmp_path)
        worker.start()
        stack.callback(worker.kill)
        writer = stack.enter_context(ThreadPoolExecutor(1))

        def has_copied(transaction: int) -> bool:
            assert worker.process.poll() is None
            return query(target, copy, "select max(id) from orders")[0][0] >= transaction * ROWS

        written = 0
        for turn, name in enumerate(VICTIMS, 1):
            first, written = written + 1, TRANSACTIONS * turn // len(VICTIMS)
            victim = {"worker": worker, "database": server}.get(name) or topic.leader(turn // 3 % 3)
            write(server, shop, first)
            wait_for(partial(has_copied, first), timeout=TIMEOUT)
            # Everything has recovered. The kill comes while both connectors are at work.
            write(server, shop, (first + written) // 2)
            writing = writer.submit(write, server, shop, written)
            victim.kill()
            victim.start()
            writing.result()
            if turn == 1:
                query(server, shop, "alter table orders add note text")
        worker.kill()
        catch_up(cluster, configs)

        rows = "select id, item, price, note from orders order by id"
        pairs = zip(query(server, shop, rows), query(target, copy, rows), strict=True)
        assert [pair for pair in pairs if pair[0] != pair[1]] == []
        deleted, updated = ROWS // 5, ROWS - ROWS // 5
        assert histories(cluster, topic.name) == {
            b"sd": deleted,
            b"su": updated,
            b"id": deleted * (TRANSACTIONS - 1),
            b"iu": updated * (TRANSACTIONS - 1),
            b"i": ROWS,
        }
