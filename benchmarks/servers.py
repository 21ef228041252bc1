"""Single servers of pabal and of Kafka, with a common interface."""

from __future__ import annotations

import os
import re
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from pabal.cluster._process import ServerProcess
from support.kafka import FULL_SPEED, KafkaBroker, KafkaMissing, KafkaReference, with_listeners


class Server(Protocol):
    """A running broker."""

    @property
    def name(self) -> str: ...
    @property
    def port(self) -> int: ...
    @property
    def pid(self) -> int: ...
    @property
    def log_dir(self) -> Path: ...
    def start(self) -> None: ...
    def stop(self) -> None: ...
    def kill(self) -> None: ...
    def close(self) -> None: ...


class Pabal:
    """``pabal-server`` in a temporary directory, by default with one shard per core."""

    name = "pabal"

    def __init__(
        self,
        config: Mapping[str, str] | None = None,
        launcher: Sequence[str] = (),
        arguments: Sequence[str] = (),
    ) -> None:
        self._directory = tempfile.mkdtemp(prefix="pabal-benchmark-")
        self._launcher = launcher
        self._arguments = arguments
        self._config = dict(config or {})
        self._port = 0
        self._process: ServerProcess | None = None
        self.start()

    @property
    def port(self) -> int:
        return self._port

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    @property
    def log_dir(self) -> Path:
        return Path(self._directory)

    def start(self) -> None:
        properties = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": self._directory,
            **with_listeners(self._config, self._port, 0),
        }
        self._process = ServerProcess(properties, None, self._arguments, self._launcher)
        self._process.wait(60)
        self._port = self._process.port

    def stop(self) -> None:
        if self._process is not None:
            self._process.stop(120)
            self._process = None

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process = None

    def close(self) -> None:
        self.kill()
        shutil.rmtree(self._directory, ignore_errors=True)


class Kafka:
    """Apache Kafka in its own process and a temporary directory."""

    name = "kafka"

    def __init__(
        self, config: Mapping[str, str] | None = None, java_options: Sequence[str] = FULL_SPEED
    ) -> None:
        self._broker: KafkaBroker = KafkaReference(java_options).broker(config)

    @property
    def port(self) -> int:
        return self._broker.port

    @property
    def pid(self) -> int:
        return self._broker.pid

    @property
    def log_dir(self) -> Path:
        return self._broker.log_dir

    def start(self) -> None:
        self._broker.start()

    def stop(self) -> None:
        self._broker.stop()

    def kill(self) -> None:
        self._broker.kill()

    def close(self) -> None:
        self._broker.close()


Make = Callable[[Mapping[str, str] | None], Server]


def makers(*, kafka: bool = True) -> list[Make]:
    """Functions that create each server: Kafka's first, if it is wanted and available."""
    if not kafka:
        return [Pabal]
    try:
        KafkaReference()
    except KafkaMissing as missing:
        print(f"NOT COMPARED WITH APACHE KAFKA: {missing}", file=sys.stderr)
        return [Pabal]
    return [Kafka, Pabal]


def cpu_seconds(pid: int) -> float:
    """CPU time that all threads of a process have used, user and system."""
    # The clock of clock_getcpuclockid(3), which Python lacks. /proc counts in steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


def compiler_seconds(pid: int) -> float:
    """CPU time that the compiler threads of a JVM have used; 0 for other processes."""
    nanoseconds = 0
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
            if "Compiler" in (thread / "comm").read_text():
                nanoseconds += int((thread / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9


def stolen_seconds() -> float:
    """Time for which the host of a virtual machine has run something else on its cores."""
    all_cores = Path("/proc/stat").read_text().split()
    return int(all_cores[8]) / os.sysconf("SC_CLK_TCK")


def resident_bytes(pid: int) -> int:
    """Resident memory of a process."""
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def peak_megabytes(pid: int) -> float:
    """The most memory that a process has had resident."""
    (kilobytes,) = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(kilobytes) * 1024 / 1e6


@dataclass
class Load:
    """The cost of the measured work."""

    seconds: float = 0.0
    cpu: float = 0.0


class measured:
    """Measures the wall time of its block, and the total CPU time of these processes."""

    def __init__(self, *pids: int) -> None:
        self._pids = pids
        self.load = Load()

    def __enter__(self) -> Load:
        self._cpu = sum(map(cpu_seconds, self._pids))
        self._began = time.perf_counter()
        return self.load

    def __exit__(self, *_: object) -> None:
        self.load.seconds = time.perf_counter() - self._began
        self.load.cpu = sum(map(cpu_seconds, self._pids)) - self._cpu
