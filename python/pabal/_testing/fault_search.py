"""``@pytest.mark.pabal_faults``: runs a test again and again under faults.

The rounds are not reported. After them the test runs once more in the usual way, without faults if
it has passed them all, and otherwise under the shortest faults that failed it.
"""

import sys
from collections.abc import Generator, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial

import pytest

from pabal._testing import pytest_internals
from pabal._testing.fault_runs import Run, disturbing, run_unreported
from pabal._testing.options import search_options
from pabal._testing.sharing import SharedClusters, add_fixture, warn_only
lazy from pabal._testing.fault_verdict import Verdict, verdict_of

__all__ = ["FaultSearch"]

_SUMMARIES = {
    "pabal_deaths": "applications that died in tests that passed",
    "pabal_notes": "not covered by pabal_faults",
}


class FaultSearch:
    """A plugin that searches for faults under which marked tests fail."""

    def __init__(self, clusters: SharedClusters) -> None:
        self._clusters = clusters
        self._leak: Run | None = None  # The round of the current test that has left a thread.
        self._run: Run | None = None
        self._verdict: Verdict | None = None

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)  # Each round gets the test's time limit anew.
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object]:
        """Search before the test's usual run."""
        options = None
        if self._run is None and all(
            one.kwargs.get("run", True) for one in item.iter_markers("xfail")
        ):
            with suppress(pytest.UsageError):  # The test's setup reports it.
                options = search_options(item)
        if options is None or options.rounds == 0:
            yield
            return
        try:
            verdict = verdict_of(item, options, partial(self._round, item))
            has_moved = self._leak is not None and self._move(item, self._leak.limit)
            self._verdict, self._run = verdict, verdict.last_run
            yield
            if has_moved and verdict.last_run.fired:  # Its faults may have left another thread.
                self._clusters.leave_to_thread(item)
        finally:
            self._run = self._verdict = self._leak = None

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object]:
        """Set the faults for the body of the test only."""
        retired = [baseline.parts for baseline in self._clusters.retired]
        with nullcontext() if self._run is None else disturbing(item, self._run, retired):
            yield

    @property
    def is_in_round(self) -> bool:
        """Whether the current run of a test is not reported."""
        return self._run is not None and self._verdict is None

    def add_to(self, report: pytest.TestReport) -> None:
        """Put the verdict into the report of the last run."""
        verdict = self._verdict
        if verdict is None or report.skipped or (report.when != "call" and report.passed):
            return
        text = verdict.text
        if verdict.warning:
            warn_only(verdict.warning)
        if report.passed and not verdict.has_passed:
            report.outcome, report.longrepr = "failed", None
            if verdict.failure is not None:
                report.longrepr = verdict.failure.longrepr
                report.sections = list(verdict.failure.sections)
                if not getattr(verdict.failure, "context", None):  # A subtest reports itself.
                    text += "\nIt passed when it ran once more, so timing plays a part."
        if report.failed and not verdict.has_passed:
            pytest_internals.begin_with(text, report)
        else:
            report.sections.append(("pabal_faults", text))
        # pytest-xdist passes attributes on.
        vars(report).update(pabal_notes=verdict.notes, pabal_deaths=verdict.deaths)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Name the deaths in tests that passed, and what their searches have left open."""
        passed = terminalreporter.stats.get("passed", [])
        tests = {report.nodeid for report in passed}
        teardowns = terminalreporter.stats.get("", [])
        passed = [*passed, *(report for report in teardowns if report.nodeid in tests)]
        for field, title in _SUMMARIES.items():
            if reports := [report for report in passed if getattr(report, field, None)]:
                terminalreporter.section(title)
            for report in reports:
                terminalreporter.line("\n  ".join([report.nodeid, *getattr(report, field)]))

    def _round(self, item: pytest.Item, run: Run, progress: str) -> Run:
        self._run = run
        with _showing(progress), pytest.MonkeyPatch.context() as patch:
            run_unreported(item, run, patch)
            if run.fired and (run.failure or run.deaths) and run.applications is None:
                # A wider fixture may run the application, which may have stopped with an error.
                with suppress(Exception):
                    self._clusters.renew_fixtures()
            run.leftovers.clean_up(has_failed=bool(run.failure))
        if run.leftovers.has_extra_threads:
            self._leak = run
        if run.applications is not None:  # Faults need it before the body requests it.
            add_fixture(item, "pabal_application")
        return run

    def _move(self, item: pytest.Item, limit: float | None) -> bool:
        """Move the tests to a new cluster, away from a left thread; return whether that works."""
        if not self._clusters.leave_to_thread(item):
            return False
        if not self._round(item, Run(limit=limit), "on a new cluster").failure:
            return True
        with suppress(Exception):  # An error in a hook would end pytest's run.
            self._clusters.take_back()  # The application may have stored the old address.
        return False


@contextmanager
def _showing(progress: str) -> Iterator[None]:
    """Show progress behind the cursor of a terminal."""
    is_shown = sys.__stdout__ is not None and sys.__stdout__.isatty()
    if is_shown:
        print(f"\x1b7 {progress}\x1b8", end="", file=sys.__stdout__, flush=True)
    yield
    if is_shown:
        print("\x1b[K", end="", file=sys.__stdout__, flush=True)
