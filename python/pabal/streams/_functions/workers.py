"""Runs a function in worker processes, for ``processes=``.

Workers are new interpreters, because forking a process that has threads is not safe. Each gets the
pickled runner once, and then frames, for which it returns outcomes. It has no other state.
"""

from __future__ import annotations

import contextlib
import importlib
import logging
import os
import pickle
import queue
import signal
import subprocess
import sys
import threading
import traceback
import weakref
from multiprocessing import connection, spawn
from typing import Any, NamedTuple

from pabal import _core
from pabal._host import greenlets
from pabal._host.script_imports import importing_script
from pabal._host.signals import handled_by
from pabal._host.watchdog import watch_process
from pabal.streams._functions.calls import Failure, Outcome, Runner, joined
from pabal.streams._functions.worker_guard import mark_as_worker, refuse_in_worker
from pabal._rows.row_types import RowType

__all__ = ["WorkerPool", "serve"]

_log = logging.getLogger("pabal.streams")

_WORKER_PROGRAM = (
    "import sys; _, descriptor, *sys.path[:] = sys.argv; "
    f"from {__name__} import serve; serve(int(descriptor))"
)


class _Part(NamedTuple):
    """Rows that go to one worker."""

    rows: range
    has_killed: bool = False  # A worker has died of these rows, or of more.


class WorkerPool:
    """A runner that spreads each batch over workers, which start with the first batch.

    If a worker dies, its successor gets the same rows. If that one dies too, the rows are halved
    until the one that kills is alone and fails.

    Raises
    ------
    TypeError
        If the runner cannot be pickled.
    """

    def __init__(self, label: str, runner: Runner, result: RowType, count: int) -> None:
        self._label = label
        self._result = result
        setup = _setup(label, runner)
        self._workers = [_Worker(label, setup) for _ in range(count)]
        self._idle: queue.SimpleQueue[_Worker] = queue.SimpleQueue()
        for worker in self._workers:
            self._idle.put(worker)
            # At exit, the application may still need it. It ends with this process in any case.
            weakref.finalize(self, worker.stop).atexit = False

    def __call__(self, frame: _core.Frame) -> Outcome:
        refuse_in_worker()
        greenlets.refuse("processes=")
        size = -(-len(frame) // len(self._workers)) or 1
        waiting = [_Part(range(len(frame))[at : at + size]) for at in range(0, len(frame), size)]
        busy: dict[_Worker, _Part] = {}
        done: list[tuple[int, Outcome]] = []
        try:
            while waiting or busy:
                self._hand_out(frame, waiting, busy)
                readable = connection.wait([worker.fileno() for worker in busy])
                for worker in [each for each in busy if each.fileno() in readable]:
                    answer = worker.receive()
                    if answer is None:
                        continue
                    part = busy.pop(worker)
                    self._idle.put(worker)
                    if isinstance(answer, Outcome):
                        done.append((part.rows.start, answer))
                    else:
                        self._after_death(part, answer, waiting, done)
        finally:
            for worker in busy:
                worker.stop()
                self._idle.put(worker)
        return joined(done, self._result)

    def _hand_out(
        self, frame: _core.Frame, waiting: list[_Part], busy: dict[_Worker, _Part]
    ) -> None:
        """Give parts to idle workers. Waits for one only if this thread has none."""
        taken = []
        with contextlib.suppress(queue.Empty):
            while waiting:
                taken.append(self._idle.get(block=not busy))
                busy[taken[-1]] = waiting.pop()
                taken[-1].start()
        for worker in taken:
            worker.send(frame.take(busy[worker].rows))

    def _after_death(
        self, part: _Part, cause: str, waiting: list[_Part], done: list[tuple[int, Outcome]]
    ) -> None:
        _log.warning("a worker of %s %s; starting another one", self._label, cause)
        rows, middle = part.rows, len(part.rows) // 2
        if not part.has_killed:
            waiting.append(_Part(rows, True))
        elif middle > 0:
            waiting += [_Part(rows[:middle], True), _Part(rows[middle:], True)]
        else:
            reason = Failure(0, "", f"the worker process {cause}", "ChildProcessError")
            done.append((rows.start, Outcome(None, [], [reason])))


def _setup(label: str, runner: Runner) -> tuple[dict[str, object], bytes]:
    """Return what a worker needs: the arguments of `spawn.prepare`, and the pickled runner."""
    try:
        pickler = importlib.import_module("cloudpickle")
    except ImportError:
        pickler = pickle
    preparation: dict[str, object] = {"sys_argv": sys.argv}
    advice = "define it and its classes at the top level of a module, or install cloudpickle"
    try:
        pickled = pickler.dumps(runner)
    except (pickle.PicklingError, AttributeError, TypeError) as error:
        raise TypeError(f"{label} cannot be sent to worker processes ({error}): {advice}") from None
    if pickler is pickle and b"__main__" in pickled:
        main = sys.modules["__main__"]
        if getattr(main, "__spec__", None) is not None:
            preparation["init_main_from_name"] = getattr(main.__spec__, "name", None)
        elif os.path.isfile(getattr(main, "__file__", "")):
            preparation["init_main_from_path"] = main.__file__
        else:
            raise TypeError(f"{label} cannot be sent to worker processes: {advice}")
    return preparation, pickled


class _Worker:
    """The place of one worker process. One thread uses it at a time."""

    _connection: connection.Connection[Any, Any]

    def __init__(self, label: str, setup: tuple[dict[str, object], bytes]) -> None:
        self._label = label
        self._setup = setup
        self._process: subprocess.Popen[bytes] | None = None
        self._is_ready = False
        self._parent = os.getpid()

    def fileno(self) -> int:
        return self._connection.fileno()

    def start(self) -> None:
        """Start the process unless it runs, without waiting for it."""
        if self._process is not None:
            return
        self._connection, theirs = connection.Pipe()
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, "-c", _WORKER_PROGRAM, str(theirs.fileno()), *map(str, sys.path)],
                stdin=subprocess.DEVNULL,
                pass_fds=(theirs.fileno(),),
                start_new_session=True,  # Ctrl-C is for the application, which then stops it.
            )
        watch_process(self._process.pid)
        self._is_ready = False

    def send(self, frame: _core.Frame) -> None:
        """Send rows. Raises RuntimeError if the process cannot load the function."""
        if not self._is_ready:
            try:
                self._connection.send(self._setup)
                error = self._connection.recv()
            except (EOFError, OSError):
                error = f"it {self.stop()}"
            if error is not None:
                raise RuntimeError(f"a worker process of {self._label} cannot start: {error}")
            self._is_ready = True
        with contextlib.suppress(OSError):  # `receive` reports that the process has died.
            self._connection.send(frame)

    def receive(self) -> Outcome | str | None:
        """Return the outcome, or how the process ended, or None if it only had a log message."""
        try:
            message = self._connection.recv()
        except (EOFError, OSError):
            return self.stop()
        if isinstance(message, Outcome):
            return message
        _log.warning("%s", message)
        return None

    def stop(self) -> str:
        """End the process, and return how it ended."""
        process, self._process = self._process, None
        if process is None or os.getpid() != self._parent:
            return ""
        self._connection.close()
        process.kill()
        if (code := process.wait()) >= 0:
            return f"exited with code {code}"
        return f"was killed by signal {-code} ({signal.strsignal(-code)})"


class _Parent(logging.Handler):
    """A worker's connection, which also carries the reports about slow functions."""

    def __init__(self, descriptor: int) -> None:
        super().__init__()
        os.set_inheritable(descriptor, False)
        self.connection: connection.Connection[Any, Any] = connection.Connection(descriptor)
        self._sending = threading.Lock()

    def send(self, message: object) -> None:
        # The parent kills its workers, and the function may have printed something.
        sys.stdout.flush()
        with self._sending:
            self.connection.send(message)

    def emit(self, record: logging.LogRecord) -> None:
        self.send(record.getMessage())


def serve(descriptor: int) -> None:
    """Run as a worker until the parent closes the connection."""
    mark_as_worker()
    parent = _Parent(descriptor)
    # A service manager sends SIGTERM to every process, but the parent still needs the results.
    with (
        handled_by(lambda *_: None, signal.SIGTERM),
        contextlib.suppress(EOFError, ConnectionError),
    ):
        preparation, pickled = parent.connection.recv()
        try:
            with importing_script():
                spawn.prepare(preparation)
                runner = pickle.loads(pickled)
        except Exception as error:  # noqa: BLE001 - the parent raises it
            parent.send(traceback.format_exception_only(error)[-1].strip())
            return
        parent.send(None)
        _log.addHandler(parent)
        _log.propagate = False
        while True:
            frame = parent.connection.recv()
            try:
                outcome = runner(frame)
            except SystemExit as error:
                # Shutting down would close the connection first, and this code would be lost.
                os._exit(error.code if isinstance(error.code, int) else 1)
            parent.send(outcome)
