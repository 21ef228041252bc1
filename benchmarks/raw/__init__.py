"""Compiles and runs the raw client and the raw server."""

from __future__ import annotations

import os
import resource
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

SOURCES = Path(__file__).parent
BUILD = SOURCES.parents[1] / "build" / "raw"
CORE = SOURCES.parents[1] / "cpp"
LINKING = {
    "tls_server": ("-lssl", "-lcrypto"),
    "count_allocations": ("-shared", "-fPIC"),
    "time_commits": ("-shared", "-fPIC"),
    "decompress": (f"-I{CORE}", f"{CORE}/base/crc32c.cc", "-llz4", "-lzstd"),
}
CORES = tuple(sorted(os.sched_getaffinity(0)))


def pinned(cores: Sequence[int]) -> list[str]:
    """The prefix of a command that runs on these cores only."""
    return ["taskset", "--cpu-list", ",".join(map(str, cores))]


def compiled(name: str) -> Path:
    """Returns the path of a program, which is compiled if its sources have changed."""
    program, source = BUILD / name, SOURCES / f"{name}.cc"
    changed = max(path.stat().st_mtime for path in (source, *SOURCES.glob("*.h")))
    if not program.exists() or program.stat().st_mtime < changed:
        BUILD.mkdir(parents=True, exist_ok=True)
        partial = program.with_suffix(f".{os.getpid()}")
        flags = ["-std=c++23", "-O2", "-Wall", "-Wextra", "-pthread"]
        subprocess.run(["c++", *flags, source, "-o", partial, *LINKING.get(name, ())], check=True)
        partial.replace(program)
    return program


class Program:
    """A running program that reads and writes lines."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process
        self.pid = process.pid

    def send(self, line: object) -> None:
        """Writes a line to the program's input."""
        assert self._process.stdin
        try:
            os.write(self._process.stdin.fileno(), f"{line}\n".encode())
        except BrokenPipeError:
            raise self._failure() from None

    def receive(self) -> str:
        """Returns the next line of the program's output."""
        assert self._process.stdout
        if line := self._process.stdout.readline():
            return line
        raise self._failure()

    def _failure(self) -> RuntimeError:
        _, errors = self._process.communicate()
        return RuntimeError((errors or "").strip() or f"exit status {self._process.returncode}")


@contextmanager
def running(
    name: str, cores: Sequence[int], launcher: Sequence[str] = (), /, **options: object
) -> Iterator[Program]:
    """Runs one of the programs on these cores, with as many open files as are allowed."""
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    command = ["prlimit", f"--nofile={files}", *pinned(cores), *launcher, str(compiled(name))]
    command += [f"{option}={value}" for option, value in options.items()]
    with started(command) as program:
        yield program


@contextmanager
def started(command: Sequence[str], *, shows_errors: bool = False) -> Iterator[Program]:
    """Runs any command, and kills it at the end."""
    pipe = subprocess.PIPE
    errors = None if shows_errors else pipe
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=errors, text=True) as process:
        try:
            yield Program(process)
        finally:
            process.kill()
