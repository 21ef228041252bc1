"""A broker in a process of its own: one run of ``pabal-server``."""

from __future__ import annotations

import contextlib
import glob
import logging
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import IO, NamedTuple

from pabal._base.real_time import is_readable_by, is_true_by, monotonic
from pabal._host import watchdog
from pabal._protocol.properties import properties_text
from pabal.errors import PabalError
lazy from pabal._host.programs import FORMAT_AT_START, native_program

__all__ = ["ServerProcess", "properties_text", "server_program", "start_server"]

READY = "ready "
_KEPT_BYTES = 1 << 16
_REPORTED_LINES = 100
_CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV)

_log = logging.getLogger("pabal")


class UnaskedEnd(NamedTuple):
    """An end of a server that did not come from `ServerProcess.stop` or `ServerProcess.kill`."""

    node_id: str
    exit_code: int
    lines: list[str]

    @property
    def is_crash(self) -> bool:
        """Whether the signal is one that a bug raises."""
        return -self.exit_code in _CRASHES

    @property
    def summary(self) -> str:
        """For example "ended by SIGSEGV"."""
        if self.exit_code >= 0:
            return f"exited with {self.exit_code}"
        names = {-known.value: known.name for known in signal.Signals}
        return f"ended by {names.get(self.exit_code, f'signal {-self.exit_code}')}"

    def __str__(self) -> str:
        head = f"broker {self.node_id} {self.summary}; its last output:"
        return "\n  ".join([head, *self.lines[-_REPORTED_LINES:]])


def server_program() -> Path:
    """The path of the installed ``pabal-server``."""
    return native_program("pabal-server")


def start_server(
    config: str | None,
    log: IO[bytes],
    cluster_id: str | None = None,
    arguments: Sequence[str] = (),
    launcher: Sequence[str] = (),
    descriptors: Sequence[int] = (),
    founds: bool = True,
) -> tuple[subprocess.Popen[bytes], int]:
    """Start ``pabal-server`` in a session of its own, with its output in ``log``.

    It reads its properties from the file ``config``, or without one from a pipe, its ``stdin``.
    It inherits ``descriptors``. With ``founds``, an empty log directory may begin a new cluster.

    Returns
    -------
    tuple
        The process, and the pipe on which it reports that it is ready. The caller closes the pipe.
    """
    command = [*launcher, str(server_program()), *[FORMAT_AT_START] * founds]
    command += ["--config", config or "/dev/stdin"]
    if cluster_id is not None:
        command += ["--cluster-id", cluster_id]
    reader, writer = os.pipe()
    try:
        process = subprocess.Popen(
            [*command, "--ready-fd", str(writer), *arguments],
            stdin=subprocess.DEVNULL if config else subprocess.PIPE,
            stdout=log,
            stderr=subprocess.STDOUT,
            pass_fds=(writer, *descriptors),
            start_new_session=True,
        )
    except BaseException:
        os.close(reader)
        raise
    finally:
        os.close(writer)
    return process, reader


def _has_active_thread(pid: int) -> bool:
    """Whether /proc shows a thread that has neither stopped nor ended."""
    # Not with waitid(): gevent takes the reports of all children for itself.
    for path in glob.glob(f"/proc/{pid}/task/*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if re.search(rb"\nState:\s*[RSD]", Path(path).read_bytes()):
                return True
    return False


class ServerProcess:
    """One run of ``pabal-server``, which ends with this process at the latest.

    Parameters
    ----------
    properties : dict
        Broker properties under Kafka's names.
    cluster_id : str, optional
        The id for an empty log directory. Without it, the directory must have one.
    arguments : sequence of str
        Further command-line arguments, such as ``--standalone``.
    launcher : sequence of str
        A command that runs the program, such as ``ip netns exec NAME``.
    faults : int, optional
        The descriptor of the file with the cluster's faults. Without it the server accepts none.
    """

    def __init__(
        self,
        properties: dict[str, str],
        cluster_id: str | None = None,
        arguments: Sequence[str] = (),
        launcher: Sequence[str] = (),
        faults: int | None = None,
    ) -> None:
        config = properties_text(properties).encode()
        # Without a buffer, because closing one fails if another thread closes it too.
        self._log = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 - open until the server ends
        self._port = 0
        self._node_id = properties.get("node.id", "")
        self._is_asked_to_end = False
        self._unasked_end: UnaskedEnd | None = None
        self._cluster_id = ""
        inherited = [] if faults is None else [faults]
        arguments = [*arguments, *(f"--faults=/dev/fd/{one}" for one in inherited)]
        self._process, reader = start_server(
            None, self._log, cluster_id, arguments, launcher, inherited
        )
        self._ready_pipe = os.fdopen(reader, "rb", buffering=0)
        assert self._process.stdin is not None
        # A server that gets no properties exits, so none runs without being watched. If it has
        # exited for another reason, wait() reports that.
        with contextlib.suppress(BrokenPipeError), self._process.stdin as pipe:
            watchdog.watch_process(self.pid)
            pipe.write(config)

    def wait(self, timeout: float) -> None:
        """Return when the server serves clients. If that takes too long, it is killed.

        Raises
        ------
        TimeoutError, PabalError
            If the server is not ready in time, or has ended. The message includes its output.
        """
        try:
            ready = self._await_ready(timeout)
        except BaseException:
            self.kill()
            raise
        self._ready_pipe.close()
        self._port = int(ready["port"])
        self._cluster_id = ready["cluster.id"]

    @property
    def pid(self) -> int:
        """The process id."""
        return self._process.pid

    @property
    def port(self) -> int:
        """The port of the first listener for clients."""
        return self._port

    @property
    def cluster_id(self) -> str:
        """The id of the broker's cluster."""
        return self._cluster_id

    @property
    def running(self) -> bool:
        """Whether the process is alive."""
        return self.exit_code is None

    @property
    def exit_code(self) -> int | None:
        """Exit code of the process, negative for a signal; None while it runs."""
        code = self._process.poll()
        # Until the server is ready, `wait` reports its end.
        is_news = self._cluster_id and self._unasked_end is None
        if code is not None and is_news and (not self._is_asked_to_end or -code in _CRASHES):
            lines = self.log_tail(_KEPT_BYTES).splitlines()
            self._unasked_end = UnaskedEnd(self._node_id, code, lines)
            _log.error("%s", self._unasked_end)
        return code

    @property
    def unasked_end(self) -> UnaskedEnd | None:
        """How the process has ended by itself, or has crashed while it was stopping."""
        return None if self.running else self._unasked_end

    def pause(self) -> None:
        """Send SIGSTOP, and wait until it has reached all threads."""
        self._process.send_signal(signal.SIGSTOP)
        if not is_true_by(monotonic() + 30, lambda: not _has_active_thread(self.pid)):
            self.resume()
            raise TimeoutError(f"pabal-server (pid {self.pid}) is still running 30 s after SIGSTOP")

    def resume(self) -> None:
        """Send SIGCONT."""
        self._process.send_signal(signal.SIGCONT)

    def apply_faults(self) -> None:
        """Tell a server with ``faults`` that they have changed."""
        if self._cluster_id:  # The signal would end a server that has only just begun.
            self._process.send_signal(signal.SIGUSR1)

    def stop(self, timeout: float) -> None:
        """Send SIGTERM, and wait for the clean shutdown."""
        self._end(signal.SIGTERM, timeout)

    def kill(self) -> None:
        """Send SIGKILL, and wait for the end of the process."""
        self._end(signal.SIGKILL, 30.0)

    def log_tail(self, size_bytes: int = 4096) -> str:
        """The end of the server's output."""
        # Not with seek(): the server shares this file offset and writes there.
        descriptor = self._log.fileno()
        end = os.fstat(descriptor).st_size
        return os.pread(descriptor, size_bytes, max(0, end - size_bytes)).decode(errors="replace")

    def _end(self, sent: signal.Signals, timeout: float) -> None:
        if self.running:
            self._is_asked_to_end = True
            self._process.send_signal(sent)
        # Not with Popen.wait(), whose time-out never ends while a test freezes the time.
        if not is_true_by(monotonic() + timeout, lambda: not self.running):
            raise TimeoutError(
                f"pabal-server (pid {self.pid}) is still running {timeout:g} s after {sent.name}"
            )
        self._ready_pipe.close()
        self._log.close()

    def _await_ready(self, timeout: float) -> dict[str, str]:
        """The fields of the line that reports readiness: ``ready port=9092 cluster.id=…``."""
        deadline = monotonic() + timeout
        line = b""
        while not line.endswith(b"\n"):
            # In slices, because another thread that ends the server closes the pipe.
            if not is_readable_by(min(deadline, monotonic() + 0.1), self._ready_pipe.fileno()):
                if monotonic() < deadline:
                    continue
                raise TimeoutError(
                    f"pabal-server is not ready after {timeout:g} s; its output:\n{self.log_tail()}"
                )
            chunk = self._ready_pipe.read(4096)
            if not chunk:
                code = self._process.wait()
                raise PabalError(f"pabal-server exited with {code}; its output:\n{self.log_tail()}")
            line += chunk
        words = line.decode().removeprefix(READY).split()
        return dict(word.split("=", 1) for word in words)
