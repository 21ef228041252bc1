"""The systems that are compared, and the processes in which they run."""

from __future__ import annotations

import functools
import json
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Self

from benchmarks.servers import compiler_seconds, cpu_seconds
from pabal._host import watchdog
from support.kafka import FULL_SPEED, KafkaMissing
from system.ecosystem.programs import kafka_streams_command

PABAL, KAFKA, QUIX, BYTEWAX = "pabal", "Kafka Streams", "Quix Streams", "Bytewax"
APPLICATIONS = Path(__file__).with_name("applications")
PACKAGES = ("quixstreams==3.28.2", "bytewax[kafka]==0.21.1", "orjson")
PYTHON_OF_PACKAGES = "python=3.12"  # Bytewax has no release for a later one.
# The time of a compiler thread that has ended could not be subtracted.
JAVA_OPTIONS = (*FULL_SPEED, "-Xms2g", "-Xmx2g", "-XX:-UseDynamicNumberOfCompilerThreads")


@dataclass(frozen=True)
class Task:
    """One run of a job. ``id`` names both the application and the topic of its results."""

    job: str
    id: str
    source: str
    settings: Mapping[str, object]
    within_ms: int = 0  # The bound of a join of two streams.
    is_edited: bool = False  # Selects the second version of a job over a table.


class Application:
    """A process of one system, which has loaded its code and waits for tasks.

    It prints "ready", reads a `Task` as a line of JSON, and runs it until it reads another line.
    """

    def __init__(self, system: str, servers: str) -> None:
        self._process = subprocess.Popen(
            [*command(system), servers], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.system = system
        self.pid = self._process.pid
        watchdog.watch_process(self.pid)
        self._wait_until_ready()

    def start(self, task: Task) -> None:
        """Starts a task, without waiting for it."""
        self._cpu_at_start = self._cpu()
        print(json.dumps(asdict(task)), file=self._process.stdin, flush=True)

    def cpu_seconds(self) -> float:
        """CPU time since `start`, without that of Java's compiler."""
        return self._cpu() - self._cpu_at_start

    def is_alive(self) -> bool:
        """Returns whether the process still runs."""
        return self._process.poll() is None

    def stop(self) -> None:
        """Stops the task. Quix Streams and Bytewax cannot run another one."""
        if self.system in (QUIX, BYTEWAX):
            self.kill()
        else:
            print(file=self._process.stdin, flush=True)
            self._wait_until_ready()

    def kill(self) -> None:
        """Ends the process with SIGKILL."""
        with self._process:
            self._process.kill()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def _cpu(self) -> float:
        return cpu_seconds(self.pid) - compiler_seconds(self.pid)

    def _wait_until_ready(self) -> None:
        assert self._process.stdout
        assert self._process.stdout.readline() == "ready\n", f"{self.system} has failed"


def memory_settings(system: str, memory_bytes: int) -> dict[str, object]:
    """Returns the settings that bound a system's memory. Java's heap is not within that bound."""
    if system == PABAL:
        return {"memory": memory_bytes}
    cache_bytes = memory_bytes // 4
    return {"statestore_cache_max_bytes": cache_bytes, "rocksdb_bytes": memory_bytes - cache_bytes}


def command(system: str) -> list[str]:
    """Returns the command of a system's process, and installs the system if it is missing."""
    if system == KAFKA:
        return [*kafka_streams_command(JAVA_OPTIONS), str(APPLICATIONS / "Jobs.java")]
    if system == PABAL:
        return [sys.executable, str(APPLICATIONS / "pabal_jobs.py")]
    script = {QUIX: "quix_job.py", BYTEWAX: "bytewax_job.py"}[system]
    return [_python_of_others(), str(APPLICATIONS / script)]


@functools.cache
def is_available(system: str) -> bool:
    """Returns whether a system can be installed, and reports it if not."""
    try:
        command(system)
    except (KafkaMissing, FileNotFoundError, subprocess.SubprocessError) as error:
        print(f"NOT COMPARED WITH {system.upper()}: {error}", file=sys.stderr)
        return False
    return True


def _python_of_others() -> str:
    """Returns the interpreter of an environment with the `PACKAGES`."""
    folder = Path.home() / ".cache" / "pabal" / "streams-benchmark"
    python, installed = str(folder / "bin" / "python"), folder / "installed"
    if not installed.exists() or installed.read_text() != " ".join(PACKAGES):
        create = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder)]
        channel = ["--override-channels", "--channel", "conda-forge"]
        subprocess.run([*create, *channel, PYTHON_OF_PACKAGES, "pip"], check=True)
        subprocess.run([python, "-m", "pip", "install", "-q", *PACKAGES], check=True, timeout=600)
        installed.write_text(" ".join(PACKAGES))
    return python
