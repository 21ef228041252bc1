"""Work that goes on while the test blocks, also in native code under gevent."""

import math
import threading
from collections.abc import Callable

from pabal._base.loaded import loaded
from pabal._base.real_time import is_true_by

__all__ = ["Background"]


class Background:
    """A call in a thread of the operating system, which does not keep the interpreter alive."""

    def __init__(self, work: Callable[[], object]) -> None:
        self._is_done = False
        self._failure: BaseException | None = None
        self._thread_id: int | None = None
        self._join: Callable[[], object]
        if original := loaded("gevent.monkey", "get_original"):  # A `Thread` may be a greenlet.
            self._join = lambda: is_true_by(math.inf, lambda: self._is_done)
            original("_thread", "start_new_thread")(self._run, (work,))
        else:
            thread = threading.Thread(
                target=self._run, args=[work], name="pabal-fault", daemon=True
            )
            self._join = thread.join
            thread.start()

    def _run(self, work: Callable[[], object]) -> None:
        self._thread_id = threading.get_native_id()
        try:
            work()
        except BaseException as failure:
            self._failure = failure
        self._is_done = True

    def finish(self) -> None:
        """Wait for the call, unless this is a part of it, and raise its exception once."""
        if self._thread_id != threading.get_native_id():
            self._join()
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure
