"""A plugin that runs the checks which a test or its fixtures have deferred to the test's end.

A `pabal.streams.TestDriver` finishes its last ``send``: the steps after a repartition see a record
only once it is committed, which the next call of the driver does. A fault with ``times=`` checks
that it has fired. Without these checks, the test would pass although it has proved nothing.
"""

from collections.abc import Iterator

import pytest

from pabal._host.deferred_checks import Check, recorded_checks

__all__ = ["LastChecks"]


class LastChecks:
    """Records the checks of each test and of its fixtures, and runs them after its body."""

    def __init__(self) -> None:
        self._checks: dict[Check, None] = {}
        self._has_body_ended = False  # Subtests are reported before that.

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtestloop(self) -> Iterator[None]:
        """Record while tests run."""
        with recorded_checks() as self._checks:
            yield

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        """Note the end of the test's body."""
        yield
        self._has_body_ended = True

    @pytest.hookimpl(hookwrapper=True, trylast=True)  # Within the hook of xfail.
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> Iterator[None]:
        """Turn a pass into a failure."""
        if self._has_body_ended and call.excinfo is None and self._checks:
            call.excinfo = call.from_call(self._check, call.when).excinfo
        elif call.when == "teardown":
            self._checks.clear()
        self._has_body_ended = False
        yield

    def _check(self) -> None:
        __tracebackhide__ = True
        for check in list(self._checks):
            check()
