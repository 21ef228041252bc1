"""A plugin that fails a test which calls a wait of ``topic.aio`` or ``group.aio`` without await.

Python only warns of this, and the test would pass without having checked anything.
"""

import inspect
from collections.abc import Iterator
from types import CoroutineType
from typing import Any

import pytest

from pabal._client.waits.aio import recorded_coroutines

__all__ = ["ForgottenAwaits"]


class ForgottenAwaits:
    """Records the waits of each test and of its fixtures, and looks at them after its body."""

    def __init__(self) -> None:
        self._waits: list[CoroutineType[Any, Any, object]] = []
        self._is_in_body = False  # Then a report is that of a subtest.

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtestloop(self) -> Iterator[None]:
        """Record while tests run."""
        with recorded_coroutines() as self._waits:
            yield

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        """Note that the test's body runs."""
        self._is_in_body = True
        yield
        self._is_in_body = False

    @pytest.hookimpl(hookwrapper=True, trylast=True)  # Within the hook of xfail.
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> Iterator[None]:
        """Turn a pass into a failure."""
        # A fixture may hand a coroutine to its test.
        if call.when != "setup" and not self._is_in_body:
            check = call.from_call(self._check, call.when) if self._waits else call
            call.excinfo = call.excinfo or check.excinfo
        yield

    def _check(self) -> None:
        waits = [one for one in self._waits if inspect.getcoroutinestate(one) == "CORO_CREATED"]
        self._waits.clear()
        for wait in waits:
            wait.close()
        if waits:
            pytest.fail(f"{waits[0].__qualname__}() checked nothing: add await", pytrace=False)
