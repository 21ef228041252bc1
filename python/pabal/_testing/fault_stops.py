"""Decides the outcome of a round, by its errors, its processes and the order of its requests.

A test also misses records if its program has stopped, as it may after some faults. Such a program
has not committed their input, and has not told its caller that they are written.
"""

import os
from collections import Counter
from collections.abc import Sequence
from typing import Literal, NamedTuple

from pabal._testing.fault_errors import Evidence
from pabal._testing.fault_runs import Run
from pabal.cluster._faults import scenarios
from pabal.cluster._faults.requests import Request
from pabal.cluster._faults.roles import JOINS
from pabal.cluster._faults.target import is_selected
from pabal.cluster._faults.traffic import Traffic

__all__ = ["Judge", "Outcome", "has_quit_early", "is_impatient"]

_KILLED = "if the test was calling it, pass crashes=False, deploys=False to pabal_application"
_STRICT = "if the test must pass under this fault, pass fatal=True"


class Outcome(NamedTuple):
    """The result of a round. ``advice`` says what would settle one that is not judged."""

    kind: Literal["passed", "failed", "stopped", "not judged"]
    advice: str = ""


class Judge:
    """Compares the rounds of a test with ``calm``, a run without faults."""

    def __init__(self, calm: Run, traffic: Sequence[Traffic], fatal: bool) -> None:
        self.calm = calm
        self.fatal = fatal
        writes = (sent for sent in traffic if sent.request == "Produce")
        self.outputs = [
            sent.activity.name for sent in writes if sent.role not in ("test", "spared")
        ]
        of_groups = (sent for sent in traffic if sent.request in (*JOINS, "OffsetCommit"))
        self.groups = [sent.activity.name for sent in of_groups if sent.role == "application"]

    def outcome_of(self, run: Run) -> Outcome:
        """What a round proves."""
        if not run.failure:
            is_skipped = any(report.skipped for report in run.reports)
            return Outcome("not judged", "remove the skip") if is_skipped else Outcome("passed")
        if is_impatient(run, self.calm):
            return Outcome("not judged", "the deployment was not over, so let the test wait longer")
        if self._is_cut_off(run):
            return Outcome("not judged", f"the search ended the program; {_KILLED}")
        if self.fatal or not _may_stop(run):
            return Outcome("failed")
        if outlet := _unread_outlet(run, self.calm):
            return Outcome("not judged", f"records went to {outlet}, so let the test read it")
        if run.has_failed_check and not self._may_be_unfinished(run):
            return Outcome("failed")
        if Evidence.STOP in run.evidence or run.child_has_quit:
            return Outcome("stopped")
        declaring = f"if the program stops this way, pass may_raise=[{run.undeclared}]; "
        return Outcome("not judged", declaring + _STRICT if run.undeclared else _STRICT)

    def has_waited(self, run: Run) -> bool:
        """Whether the test was reading the output before the failed write, or has timed out."""
        looks, failed = self._looks(run), _failed_write(run)
        is_early = bool(looks and failed and min(looks) < failed.time)
        return is_early or run.has_timed_out

    def _looks(self, run: Run) -> list[float]:
        """When the output was read."""
        return [time for time, topic in _reads(run) if self._is_output(topic)]

    def _is_output(self, topic: str) -> bool:
        return any(is_selected(topic, by=pattern) for pattern in self.outputs)

    def _ends_before_its_checks(self, run: Run) -> bool:
        """Whether an assertion has failed before the test got to read the output."""
        is_own = run.evidence & (Evidence.DELIBERATE | Evidence.TIMEOUT)
        return bool(self._looks(self.calm)) and not self._looks(run) and not is_own

    def _is_cut_off(self, run: Run) -> bool:
        """Whether the search may have ended a service under the test's own request."""
        is_ended = any(map(scenarios.ends_a_child, run.fired))
        if not is_ended or run.child_has_quit or Evidence.STOP in run.evidence:
            return False
        has_input = any(sent.delivered and sent.process != os.getpid() for sent in run.requests)
        is_open = not run.has_failed_check or (not has_input and self._ends_before_its_checks(run))
        return Evidence.DISCONNECTED in run.evidence or (is_open and not self.fatal)

    def _may_be_unfinished(self, run: Run) -> bool:
        """Whether a failed check may have missed only what the program has not done yet."""
        if any(map(scenarios.is_deployment, run.fired)):
            misses_rest = bool(run.is_behind) and run.has_timed_out and not run.children_run
            return misses_rest or has_quit_early(run) or Evidence.STILL_RUNNING in run.evidence
        if run.is_behind is False or not (failed := _failed_write(run)):
            return False
        return self._has_died(run) or self._has_told_the_test(run) or self._has_halted(run, failed)

    def _has_died(self, run: Run) -> bool:
        """An error that the test has caught does not excuse the output that it then checks."""
        has_raised = Evidence.STOP in run.evidence and (
            self.has_waited(run) or not self._looks(run)
        )
        return has_raised or (bool(run.deaths) and not run.children_run)

    def _has_told_the_test(self, run: Run) -> bool:
        """Whether the failed check is about the program's own answer, such as a status of 503."""
        if any(map(scenarios.is_for_good, run.fired)):
            return not self._looks(run) and not run.is_behind
        return self._ends_before_its_checks(run)

    def _has_halted(self, run: Run, failed: Request) -> bool:
        """Whether the program has not carried on, like a thread that ends without an exception."""
        has_returned = min(self._looks(run), default=0) > failed.time
        is_alive = run.children_run or has_returned
        if not any(map(scenarios.is_for_good, run.fired)):
            is_aborted = scenarios.has_given_up(run.fired, run.requests)
            return is_aborted and self.has_waited(run) and not is_alive
        later = [sent for sent in run.requests if sent.time > failed.time and not sent.error]
        writes_on = any(map(self._is_output, _written(later)))
        if not run.is_behind:
            return not (writes_on or is_alive)
        # Later writes may have been in flight, so they alone do not show that it has carried on.
        commits_on = run.children_run and any(sent.name.endswith("Commit") for sent in later)
        return not (writes_on and (commits_on if run.has_timed_out else is_alive))


def is_impatient(run: Run, calm: Run) -> bool:
    """Whether the test has missed output while a deployment still held its input back."""
    usual, now = (
        _written([sent for sent in each.requests if sent.process != os.getpid()]).total()
        for each in (calm, run)
    )
    has_all = 0 < usual <= now
    misses_output = run.has_timed_out or not has_all
    is_waiting = run.has_failed_check and Evidence.DISCONNECTED not in run.evidence
    return run.is_cut_short and run.is_behind is not False and is_waiting and misses_output


def has_quit_early(run: Run) -> bool:
    """Whether a check has failed after a deployed program had ended by itself, with input left.

    The check may miss the rest of the output, or have found a wrong record. Only a run in which the
    program finishes its input can tell.
    """
    is_deployed = any(map(scenarios.is_deployment, run.fired))
    return is_deployed and run.has_failed_check and run.child_has_quit and bool(run.is_behind)


def _may_stop(run: Run) -> bool:
    return (
        Evidence.DECLARED in run.evidence
        or any(map(scenarios.allows_stop, run.fired))
        or scenarios.has_given_up(run.fired, run.requests)
    )


def _failed_write(run: Run) -> Request | None:
    writes = (sent for sent in run.requests if sent.name in ("Produce", "EndTxn"))
    return next((sent for sent in writes if sent.error), None)


def _reads(run: Run) -> list[tuple[float, str]]:
    reads = (sent for sent in run.requests if sent.name in ("Fetch", "ListOffsets", *JOINS))
    return [*run.inspections, *((sent.time, topic) for sent in reads for topic in sent.topics)]


def _written(requests: Sequence[Request]) -> Counter[str]:
    """The number of records that were written to each topic."""
    counts: Counter[str] = Counter()
    for sent in requests:
        if sent.name == "Produce" and not sent.error and sent.fault != "dropped":
            counts.update(dict.fromkeys(sent.topics, sent.records))
    return counts


def _unread_outlet(run: Run, calm: Run) -> str | None:
    """A topic, as for dead letters, that took more records than usual and that the test ignores."""
    usual, now = _written(calm.requests), _written(run.requests)
    # A test ends at its first failed check, so the run without faults shows what it would read.
    for _, topic in (*_reads(calm), *_reads(run)):
        del usual[topic], now[topic]
    # After a restart, further records may be duplicates.
    has_more = len(now) > len(usual) or (not run.deaths and now.total() > usual.total())
    failed = {topic for sent in run.requests if sent.fault == "failed" for topic in sent.topics}
    return min((now - usual).keys() - failed, default=None) if failed and has_more else None
