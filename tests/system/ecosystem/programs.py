"""Runs other projects' programs for tests and benchmarks."""

from __future__ import annotations

import contextlib
import json
import shutil
import subprocess
from collections.abc import Callable, Mapping, Sequence
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Self

from pabal._base.real_time import attempts, monotonic
from pabal._host import watchdog
from support.kafka import QUICK_START, VERSION, KafkaMissing, _java_version, install_jars

TIMEOUT = 200  # Seconds.


def java_command(
    name: str, jars: list[tuple[str, str, str]], options: Sequence[str] = QUICK_START
) -> list[str]:
    """Returns the command that runs Java with these jars, which are cached under ``name``."""
    java = shutil.which("java")
    if java is None or _java_version(java) < 17:
        raise KafkaMissing("Java 17 or later is not installed")
    libs = Path.home() / ".cache" / "pabal" / name / "libs"
    if not libs.exists():
        install_jars(libs, jars)
    return [java, *options, "-cp", f"{libs}/*"]


def kafka_streams_command(options: Sequence[str] = QUICK_START) -> list[str]:
    """Returns the command that runs Java with Kafka Streams. Only errors are logged."""
    jars = [("org.apache.kafka", "kafka-streams", VERSION), ("org.slf4j", "slf4j-simple", "1.7.36")]
    logging = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
    return java_command(f"kafka-streams-{VERSION}", jars, [*options, logging])


class Service:
    """A process that serves HTTP on a port of loopback, and appends its output to ``log``."""

    def __init__(
        self, command: Sequence[str], port: int, log: Path, env: Mapping[str, str] | None = None
    ) -> None:
        self.log = log
        self.port = port
        self._command = command
        self._env = env
        self.start()

    def start(self) -> None:
        """Starts the process, without waiting for it to serve."""
        with self.log.open("ab") as output:
            self.process = subprocess.Popen(
                self._command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=self._env
            )
        watchdog.watch_process(self.process.pid)

    def request(self, method: str, path: str, body: object = None) -> tuple[int, bytes]:
        """Sends JSON, and returns the status and body of the response."""
        data = None if body is None else json.dumps(body)
        with contextlib.closing(HTTPConnection("127.0.0.1", self.port, TIMEOUT)) as connection:
            connection.request(method, path, data, {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()

    def get(self, path: str) -> Any:
        """Returns the JSON at a path, or an empty object if the request is refused."""
        status, body = self.request("GET", path)
        return json.loads(body) if status == 200 else {}

    def wait_until(self, condition: Callable[[], object]) -> None:
        """Waits for a condition. Fails with the log if the process ends or time runs out."""

        def holds() -> bool:
            assert self.process.poll() is None, f"the process ended; {self._log_end()}"
            with contextlib.suppress(ConnectionError, HTTPException):
                return bool(condition())
            return False

        tries = attempts(monotonic() + TIMEOUT, longest=0.2)
        assert any(holds() for _ in tries), f"gave up waiting; {self._log_end()}"

    def _log_end(self) -> str:
        return f"the log ends with:\n{self.log.read_text()[-5000:]}"

    def kill(self) -> None:
        """Ends the process with SIGKILL."""
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
