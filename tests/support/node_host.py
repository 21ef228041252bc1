"""Runs nodes of Kafka in one JVM, so that only the first of them has to load Kafka's classes."""

import contextlib
import subprocess
from collections.abc import Sequence
from pathlib import Path

from pabal._base.real_time import is_readable_by, monotonic

SOURCE = Path(__file__).with_name("NodeHost.java")
TIMEOUT = 150  # Seconds.


class NodeHost:
    """A JVM for any number of nodes. ``java`` is its command line up to the main class.

    The JVM starts with the first node, and again after a failure, which ends all its nodes.
    """

    def __init__(self, java: Sequence[str]) -> None:
        self._java = java
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, properties: Path) -> subprocess.Popen[bytes]:
        """Starts the node that has this file of settings, and returns the JVM."""
        if self._process is None or self._process.poll() is not None:
            self.close()
            self._process = subprocess.Popen(
                [*self._java, SOURCE], stdin=subprocess.PIPE, stdout=subprocess.PIPE
            )
        self._ask(self._process, f"start {properties}")
        return self._process

    def stop(self, properties: Path) -> None:
        """Shuts a node down cleanly."""
        if self._process is not None:
            self._ask(self._process, f"stop {properties}")

    def close(self) -> None:
        """Ends the JVM."""
        process, self._process = self._process, None
        if process is not None:
            with contextlib.suppress(BrokenPipeError), process:
                process.kill()

    def _ask(self, process: subprocess.Popen[bytes], command: str) -> None:
        assert process.stdin
        assert process.stdout
        try:
            process.stdin.write(f"{command}\n".encode())
            process.stdin.flush()
            if not is_readable_by(monotonic() + TIMEOUT, process.stdout.fileno()):
                raise TimeoutError(f"Kafka did not {command} within {TIMEOUT} s")
            reply = process.stdout.readline().decode().strip()
            if reply != "done":
                raise RuntimeError(f"Kafka did not {command}: {reply or 'Java has exited'}")
        except BaseException:
            self.close()
            raise
