"""A plugin that lets each `pabal.streams.TestDriver` finish its last ``send`` when a test ends.

The steps after a repartition see a record only once it is committed, which the next call of the
driver does. Without such a call, the test would pass although its program fails.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from pabal._host.deferred_checks import Check, recorded_checks

__all__ = ["UnfinishedSends"]


class UnfinishedSends:
    """Records the drivers of each test and of its fixtures, and settles them after its body."""

    def __init__(self) -> None:
        self._checks: dict[Check, None] = {}

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtestloop(self) -> Iterator[None]:
        """Record while tests run."""
        with recorded_checks() as self._checks:
            yield

    @pytest.hookimpl(hookwrapper=True, trylast=True)  # Within the hook of xfail.
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> Iterator[None]:
        """Turn a pass into a failure."""
        if call.when == "call" and call.excinfo is None and self._checks:
            call.excinfo = call.from_call(self._check, call.when).excinfo
        elif call.when == "teardown":
            self._checks.clear()
        yield

    def _check(self) -> None:
        for check in list(self._checks):
            check()
