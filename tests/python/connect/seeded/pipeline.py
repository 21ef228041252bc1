"""A broker, and a worker process with a source of all tables and a sink of copies or reports."""

import json
import re
import sqlite3
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import duckdb

import pabal
from pabal._host import watchdog
from pabal.connect import ConfigError, ConnectorFailed, Connectors
from pabal.registry_client import RegistryClient
from python.connect.samples import QUICK_BROKERS
from python.connect.seeded.application import Application
from python.connect.seeded.script import Fault, Setup
from python.connect.waiting import wait_for

_NAMES = ("source", "sink")
_DEAD_LETTERS = "connect-sink-dead-letters"
TIMEOUT = 120  # Seconds.


class Pipeline:
    """Its public methods without a result are what the operator of a script can do.

    The worker starts at the first `catch_up`, and ``stack`` ends everything.
    """

    def __init__(self, application: Application, setup: Setup, stack: ExitStack) -> None:
        self._application, self.setup = application, setup
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self._cluster = stack.enter_context(pabal.Cluster(config=QUICK_BROKERS))
        self.servers = self._cluster.bootstrap_servers
        self.registry: str | None = None
        self._connectors = stack.enter_context(Connectors(self.servers, timeout=TIMEOUT))
        self._worker: subprocess.Popen[bytes] | None = None
        self.log_file = self.folder / "log"
        self.log_file.touch()

        both: dict[str, object] = {"key_converter": setup.converter}
        both["value_converter"] = setup.converter
        if setup.converter == "avro":
            both["registry"] = self.registry = stack.enter_context(self._cluster.registry()).url
            # Casts change types in any way.
            RegistryClient(self.registry).request("PUT", "/config", {"compatibility": "NONE"})
        source = application.connector_settings(application.database)
        source["topic_partitions"] = setup.partitions
        if source["class"] != "sqlite":  # It has only one format.
            source["format"] = setup.format
        sink = {"class": setup.target, "path": str(self.folder / "copy")}
        if setup.target == "server":
            self._copy = application.server.create_database()
            stack.callback(application.drop_database, self._copy)
            sink = application.connector_settings(self._copy)
        copies = {"topics_pattern": r"source\..*", "table": "{table}", **both}
        sink |= {"topics_pattern": r"report\d+"} if setup.has_reports else copies
        with (self.folder / "worker.toml").open("w") as file:
            for name, settings in zip(_NAMES, (source | both, sink), strict=True):
                print(f"[connectors.{name}]", file=file)
                for setting, value in settings.items():
                    print(f"{setting} = {json.dumps(value)}", file=file)
        stack.callback(self._end_worker)

    def _start_worker(self) -> None:
        command = [sys.executable, "-m", "pabal", "connect", "run", "worker.toml", "--verbose"]
        command += ["--bootstrap-server", self.servers]
        earlier = self._worker_ids()
        with self.log_file.open("ab") as log:
            worker = self._worker = subprocess.Popen(command, cwd=self.folder, stderr=log)
        watchdog.watch_process(worker.pid)

        def has_started() -> bool:
            if worker.poll() is not None:
                raise Fault("the worker has ended", self.log()[-1000:])
            return len(self._worker_ids() - earlier) == len(_NAMES)

        wait_for(has_started, timeout=TIMEOUT)

    def _worker_ids(self) -> set[tuple[str, str]]:
        statuses = self._connectors.statuses().values()
        return {(s.name, task.worker_id) for s in statuses for task in s.tasks if task.worker_id}

    def _end_worker(self) -> None:
        if self._worker:
            self._worker.kill()
            self._worker.wait()

    def kill(self) -> None:
        if self._worker:
            self._end_worker()
            self._start_worker()

    def idle(self, seconds: str) -> None:
        """Lets the worker get ahead, so that the next step meets it in another state."""
        threading.Event().wait(float(seconds))

    def pause(self, name: str) -> None:
        if self._worker:
            self._connectors.pause(name)

    def resume(self, name: str) -> None:
        if self._worker:
            self._connectors.resume(name)

    def restart(self, name: str) -> None:
        if self._worker:
            self._connectors.restart(name)

    def snapshot(self, table: str) -> None:
        if self._worker:
            with suppress(ConfigError):  # The source may not know the table yet, or refuse it.
                self._connectors.snapshot("source", table)

    def catch_up(self) -> None:
        for name in _NAMES:
            self.catch_up_with(name)
            if any(task.rejected for task in self._connectors.status(name).tasks):
                lines = [line for line in self.log().splitlines() if "reject" in line]
                raise Fault(f"the {name} has rejected records", lines[:3])

    def catch_up_with(self, name: str) -> None:
        if not self._worker:
            self._start_worker()
        self.resume(name)
        try:
            self._connectors.wait_until_caught_up(name, timeout=TIMEOUT, retries=5, on_error="skip")
        except ConnectorFailed as error:
            if self._connectors.status(name).error or not self.problems():
                raise Fault(f"the {name} has failed", error) from None
        except TimeoutError as error:
            raise Fault(f"the {name} is stuck", error) from None

    def problems(self) -> dict[str, str]:
        """Returns the tables of which a connector says that it does not copy them, and why."""
        return {
            subject.rpartition(".")[2]: problem
            for status in self._connectors.statuses().values()
            for subject, problem in status.problems.items()
        }

    def left_out(self) -> dict[str, str]:
        """Returns the unlogged tables that were never copied, of which the source only warns."""
        warned = set(re.findall(r"table \S+\.(\w+) is left out", self.log()))
        with self._cluster.admin() as admin:
            topics = [one for one in admin.list_topics() if any(admin.list_offsets(one).values())]
        copied = {topic.rpartition(".")[2] for topic in topics}
        excuses = self._application.excuses()
        return {table: excuses[table] for table in warned - copied if table in excuses}

    def rejections(self) -> str:
        """Returns the topic and the reason of each dead letter. The log has only the first."""
        if _DEAD_LETTERS not in self._cluster.topics():
            return ""
        headers = (dict(one.headers) for one in self._cluster.topic(_DEAD_LETTERS).read())
        parts = ("__connect.errors.topic", "__connect.errors.exception.message")
        return "\n".join(b" ".join(one[part] for part in parts).decode() for one in headers)

    def log(self) -> str:
        return self.log_file.read_text()

    @contextmanager
    def target(self) -> Iterator[Any]:
        """Connects to the database that the sink writes."""
        with ExitStack() as stack:
            if self.setup.target == "server":
                connection = self._application.server.connect(self._copy)
            elif self.setup.target == "sqlite":
                connection = sqlite3.connect(self.folder / "copy", timeout=TIMEOUT)
            else:  # Only one process can open DuckDB's file.
                self._connectors.stop("sink")
                stack.callback(self.resume, "sink")
                connection = duckdb.connect(self.folder / "copy")
            yield stack.enter_context(closing(connection))
