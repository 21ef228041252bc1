"""The threads and tasks that share a producer take turns with its one transaction."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple
lazy from concurrent.futures import Future

__all__ = ["RunWorker", "TransactionBusyError", "Turns", "run_worker"]


class RunWorker:
    """A thread or task of ``run``, as the run and the transactions of its calls see it."""

    def __init__(self) -> None:
        self.item: Any = None  # What it is working on.
        self.given_up: object = None  # The item for which the run has stopped waiting.
        self.is_in_line = False

    @property
    def is_given_up(self) -> bool:
        """Whether the run ignores the outcome of its present call."""
        return self.item is not None and self.given_up is self.item


#: Also set in the tasks and threads that inherit a call's context.
run_worker: ContextVar[RunWorker | None] = ContextVar("pabal.run_worker", default=None)


class TransactionBusyError(RuntimeError):
    """Another transaction is in the way. It is no fault of the record that is being handled."""


class _Turn(NamedTuple):
    has_come: "Future[None]"
    worker: RunWorker | None


class Turns:
    """The owner of the transaction, and those that wait for it, in their order."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # A signal handler may close the producer.
        self._line: dict[object, _Turn] = {}
        self._block: _Turn | None = None  # The turn that lasts until the end of a `with` block.

    @contextmanager
    def taking(self, caller: object, limit: float) -> Iterator[Iterator[Future[None]]]:
        """Line up. The caller waits up to ``limit`` for each future, and then owns the turn.

        An exception in the block gives the turn up, unless the caller has owned it before.
        """
        is_new, worker = False, run_worker.get() or RunWorker()
        try:
            with self._lock:
                if is_new := caller not in self._line:
                    self._line[caller] = _Turn(Future(), run_worker.get())
                turn = self._line[caller]
                self._call_first()
            worker.is_in_line = True
            yield self._waits(turn, limit)
        except BaseException:
            if is_new:
                self._leave(caller)
            raise
        finally:
            worker.is_in_line = False

    def enter_block(self) -> None:
        """Keep the turn until `exit_block`, whatever the block does to the transaction."""
        self._block = self._line.get(self._owner())

    def exit_block(self, owner: object) -> None:
        """Pass the turn on, if ``owner`` still has it."""
        if self._block is self._line.get(owner):
            self._block = None
        self._leave(owner)

    def end(self, owner: object) -> None:
        """Note that the transaction of ``owner`` has ended. Repeating the call has no effect."""
        if self._block is None:
            self._leave(owner)

    def check_caller(self) -> None:
        """Keep a call of a run out of the transaction of another, which may be aborted."""
        block, worker = self._block, run_worker.get()
        if block is not None and worker is not None and block.worker not in (None, worker):
            raise TransactionBusyError(
                "the open transaction belongs to another call of run(): use "
                "with producer.transaction(): ... in each call"
            )

    def check_commit(self) -> None:
        """Also refuse a call that was given up, because its record is handled again."""
        self.check_caller()
        if (worker := run_worker.get()) is not None and worker.is_given_up:
            raise TimeoutError("run() has given this call up: abort its transaction")

    def _waits(self, turn: _Turn, limit: float) -> Iterator[Future[None]]:
        awaited = None
        while True:
            with self._lock:
                owner = self._line[self._owner()]
            if owner is turn:
                return
            if owner is awaited:
                raise TransactionBusyError(
                    "a transaction is already open, and its thread or task has not ended it "
                    f"within {limit:g} s: commit or abort it first"
                )
            awaited = owner
            yield turn.has_come

    def _owner(self) -> object:
        with self._lock:
            return next(iter(self._line), None)

    def _leave(self, caller: object) -> None:
        with self._lock:
            self._line.pop(caller, None)
            self._call_first()

    def _call_first(self) -> None:
        if (first := self._line.get(self._owner())) is not None and not first.has_come.done():
            first.has_come.set_result(None)
