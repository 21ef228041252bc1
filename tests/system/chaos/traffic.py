"""Runs the steady clients, and tells from their reports whether they are being served."""

import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import pairwise, product
from pathlib import Path
from typing import NamedTuple

from support.kafka import QUICK_START, KafkaReference

__all__ = ["Flow", "Traffic"]

_HERE = Path(__file__).parent
_PROMPT_SECONDS = 1.0  # A client that waits longer counts as not served.


class Flow(NamedTuple):
    """The work of one client on one partition."""

    client: str
    partition: int


class Success(NamedTuple):
    """Seconds of the monotonic clock. ``began`` also identifies a record."""

    began: float
    ended: float


class Traffic:
    """Clients that run until ``stack`` is closed."""

    def __init__(
        self, launcher: Sequence[str], servers: str, directory: Path, stack: ExitStack
    ) -> None:
        self._launcher = launcher
        self._servers = servers
        self._stack = stack
        self._output = stack.enter_context((directory / "successes").open("a"))
        self._input = stack.enter_context((directory / "successes").open())
        self._partial_line = ""
        self._successes: dict[Flow, list[Success]] = {}

    def start_librdkafka(self, *clients: str) -> None:
        """Starts a producer, a consumer, and these further clients of `steady_clients.py`."""
        names = ("librdkafka-producer", "librdkafka-consumer", *clients)
        self._start([sys.executable, _HERE / "steady_clients.py", self._servers, *names], names)

    def start_java(self, kafka: KafkaReference) -> None:
        """Starts a producer and a consumer."""
        java = ["java", *QUICK_START, "-Dlog4j2.level=OFF", "-cp", f"{kafka.libs}/*"]
        names = ("Java-producer", "Java-consumer")
        self._start([*java, _HERE / "SteadyClients.java", self._servers], names)

    def _start(self, command: Sequence[str | Path], names: Sequence[str]) -> None:
        process = subprocess.Popen([*self._launcher, *command], stdout=self._output)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        self._successes |= {Flow(*flow): [] for flow in product(names, range(3))}

    def successes(self) -> dict[Flow, list[Success]]:
        """Returns all that the clients have reported."""
        *lines, self._partial_line = (self._partial_line + self._input.read()).split("\n")
        for client, index, began, ended in map(str.split, lines):
            success = Success(int(began) / 1e9, int(ended) / 1e9)
            self._successes[Flow(client, int(index))].append(success)
        return self._successes

    def await_service(self, since: float, deadline: float) -> list[Flow]:
        """Waits until each flow has had a prompt success since then, and returns those without."""
        while True:
            waiting = [flow for flow, times in self._served(since).items() if not times]
            if not waiting or time.monotonic() > deadline:
                return waiting
            time.sleep(0.2)

    def longest_outages(self, since: float) -> dict[Flow, float]:
        """Returns the longest time without a prompt success of each flow, up to now."""
        return {
            flow: max(end - start for start, end in pairwise([since, *times, time.monotonic()]))
            for flow, times in self._served(since).items()
        }

    def _served(self, since: float) -> dict[Flow, list[float]]:
        return {
            flow: [ended for began, ended in own if began > max(since, ended - _PROMPT_SECONDS)]
            for flow, own in self.successes().items()
        }
