"""The workers of a run whose function is a plain one."""

import queue
import threading
from contextvars import copy_context
from typing import Any

from pabal._base.real_time import monotonic
from pabal._client.running.dispatcher import Dispatcher
from pabal._client.running.results import wait_for_result
from pabal._client.running.work import TURN_SECONDS, Function, ends_run
from pabal._client.turns import RunWorker
from pabal._core import Sends, current_sends
from pabal._host import greenlets


class Threads:
    """Daemon threads, because Python cannot end one that hangs. They start when they are needed."""

    def __init__(self, function: Function, concurrency: int, run: Dispatcher[Any]) -> None:
        self._function = function
        self._most = concurrency
        self._run = run
        self._context = copy_context()
        # gevent may have replaced this class since the import.
        self._calls: queue.SimpleQueue[bool] = queue.SimpleQueue()  # False ends a thread.
        self._counting = threading.Lock()
        self._idle_count = 0  # Less the calls that no thread has taken yet.
        self._count = 0

    def start(self) -> None:
        """Wake an idle thread, or start a new one."""
        with self._counting:
            # If there are enough threads, one of them is about to become idle.
            if is_new := self._idle_count <= 0 and self._count < self._most:
                self._count += 1
            else:
                self._idle_count -= 1
        if is_new:
            context = self._context.copy()
            threading.Thread(
                target=context.run, args=(self._serve,), name="pabal-job", daemon=True
            ).start()
        self._calls.put(True)

    def cancel(self, item: object) -> None:
        """Allow another thread in place of the item's."""
        self._most += 1

    def close(self) -> None:
        """Let each thread end after its call."""
        self._calls.put(False)

    def _serve(self) -> None:
        while self._calls.get():
            with self._run.working() as worker:
                self._work(worker)
            with self._counting:
                self._idle_count += 1
        self._calls.put(False)

    def _work(self, worker: RunWorker) -> None:
        run, calls, function = self._run, self._run.work.calls, self._function
        turn_ends = monotonic() + TURN_SECONDS if greenlets.are_threads() else None
        current_sends.set(sends := Sends())
        while (item := run.next(worker)) is not None:
            failure = None
            try:
                for argument in calls.arguments(item):
                    if (result := copy_context().run(function, argument)) is not None:
                        wait_for_result(result)
                    if sends or (turn_ends and monotonic() > turn_ends):
                        break
            except BaseException as error:
                failure = error
                if ends_run(error):
                    run.fail(error)
            if (sent := sends or None) is not None:
                current_sends.set(sends := Sends())
            try:
                calls.conclude(item, failure, sent)
            except BaseException as error:
                run.fail(error)
            if turn_ends and monotonic() > turn_ends:
                greenlets.give_way()
                turn_ends = monotonic() + TURN_SECONDS
