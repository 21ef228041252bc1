"""Runs Kafka's command-line tools in one JVM, whose start costs far more than most tools do."""

import contextlib
import subprocess
import tempfile
import threading
from base64 import b64encode
from collections.abc import Sequence
from pathlib import Path

from pabal._base.real_time import is_readable_by, monotonic

SOURCE = Path(__file__).with_name("ToolRunner.java")


class ToolRunner:
    """A JVM that runs one tool at a time. ``java`` is its command line up to the main class.

    The JVM starts with the first tool, and again after one that ended it or left a client open.
    """

    def __init__(self, java: Sequence[str]) -> None:
        self._java = java
        self._lock = threading.Lock()
        self._resources = contextlib.ExitStack()
        self._process: subprocess.Popen[bytes] | None = None

    def run(
        self, class_name: str, arguments: Sequence[str], given: bytes = b"", timeout: float = 120
    ) -> subprocess.CompletedProcess[bytes]:
        """Runs a tool with ``given`` as its standard input."""
        words = [class_name, *arguments]
        fields = [given, *map(str.encode, words)]
        with self._lock:
            process = self._process = self._process or self._start()
            assert process.stdin and process.stdout
            reply = b""
            try:
                process.stdin.write(b" ".join(map(b64encode, fields)) + b"\n")
                process.stdin.flush()
                if not is_readable_by(monotonic() + timeout, process.stdout.fileno()):
                    raise subprocess.TimeoutExpired(
                        words, timeout, self._output.read(), self._errors.read()
                    )
                reply = process.stdout.readline()
                status = int(reply) if reply else process.wait()
                return subprocess.CompletedProcess(
                    words, status, self._output.read(), self._errors.read()
                )
            finally:
                if not reply:
                    self.close()

    def close(self) -> None:
        """Ends the JVM."""
        self._process = None
        self._resources.close()

    def _start(self) -> subprocess.Popen[bytes]:
        enter = self._resources.enter_context
        directory = Path(enter(tempfile.TemporaryDirectory(prefix="pabal-tools-")))
        output, errors = directory / "output", directory / "errors"
        output.touch()
        with errors.open("wb") as written:
            process = subprocess.Popen(
                [*self._java, SOURCE, output],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=written,
            )
        enter(process)
        self._resources.callback(process.kill)
        self._output, self._errors = enter(output.open("rb")), enter(errors.open("rb"))
        return process
