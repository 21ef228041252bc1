"""Runs the rounds of one marked test, and decides what they prove."""

import math
import os
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cached_property, partial
from itertools import islice, takewhile

import pytest

from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._testing.fault_leftovers import Leftovers
from pabal._testing.fault_runs import Run
from pabal._testing.fault_stops import Judge, Outcome, has_quit_early
from pabal._testing.options import SearchOptions
from pabal.cluster._faults import scenarios
from pabal.cluster._faults.coverage import Coverage
from pabal.cluster._faults.roles import Activity, activities_of, roles_of, unknown_names
from pabal.cluster._faults.search import Finding, default_rounds, plans, search
from pabal.cluster._faults.steps import Step, step
from pabal.cluster._faults.story import story_of
from pabal.cluster._faults.traffic import traffic_of

__all__ = ["Verdict", "verdict_of"]

_Runner = Callable[[Run, str], Run]  # Carries a run out; the text is shown as progress.

_SHORTENING_SECONDS = 30.0
# A round may take this long plus ten times the test without faults, before it counts as hung.
_PATIENCE_SECONDS = 60.0
_REPEATS = 3  # Attempts to repeat a failure.
_CONTROLS = 4  # Runs without faults for each of these attempts, before a fault is blamed.
_PURSUITS = 10  # Further attempts in a row that must pass before a rare failure is given up.
# The failures under faults that prove a rare failure. Each failure without faults requires as many
# more.
_RARE_FAILURES = 4
# A test is unreliable if its failures without a fault exceed both this number and this frequency.
_STUMBLES, _RUNS_PER_STUMBLE = 2, 10
_CALM = "without faults"
_RESUMING = step("resume_until_committed")

_FAILING = "The test fails without faults."
_NOT_REPEATABLE = (
    "The test fails when it runs a second time without faults, so it is unreliable and nothing was "
    "searched. Let it keep no state outside its own fixtures and pabal_cluster."
)
_UNRELIABLE = "The test is unreliable: it sometimes fails without faults, so no fault is to blame."
_FOR_GOOD = (
    "Clients do not retry this error, and flush() does not raise it. If records are missing, let\n"
    "the program check each delivery (on_delivery, or the result of send), and then write them\n"
    "again or stop without committing their input.\n"
)
_LEFT_RUNNING = (
    "the search ended early: round {} left the thread {} running, under {}\n"
    "    stop it in a finally block or in a fixture, since a fault can cut the test short;\n"
    "    if the address of the cluster cannot change, it can take the records of later tests"
)
_NO_APPLICATION = (
    "@pytest.mark.pabal_faults has nothing to disturb: in the body of the test, no application "
    "writes, reads or commits on a pabal.Cluster. Remove the marker, or set faults yourself."
)


@dataclass
class Verdict:
    """The result of a search: its text, the failure that it found, and the test's last run."""

    text: str
    has_passed: bool = False
    failure: pytest.TestReport | None = None
    last_run: Run = field(default_factory=Run)
    notes: list[str] = field(default_factory=list)  # For pytest's summary.
    deaths: list[str] = field(default_factory=list)  # Also for pytest's summary.
    warning: str = ""  # About rounds that were not judged, or left a thread running.


class _UnreliableError(Exception):
    def __init__(self, run: Run, text: str = _UNRELIABLE) -> None:
        self.verdict = Verdict(text, failure=run.failure)


@dataclass
class _Runs:
    """Runs a test, and counts its stumbles: the failures for which no fault is to blame."""

    runner: _Runner
    stumbles: list[str] = field(default_factory=list)
    count: int = 0

    def steady(self, attempt: Callable[[], Run], otherwise: str = "") -> Run:
        """Repeat a run that fails before any fault. With ``otherwise``, only once."""
        earlier = len(self.stumbles)
        while True:
            self.count += 1
            run = attempt()
            if run.fired or not run.failure:
                return run
            if otherwise and len(self.stumbles) > earlier:
                raise _UnreliableError(run, otherwise)
            self.add_stumble(run, f"run {self.count} failed before any fault, and was repeated")

    def add_stumble(self, run: Run, note: str) -> None:
        self.stumbles.append(f"unreliable: {note} ({run.error})")
        if len(self.stumbles) > max(_STUMBLES, self.count / _RUNS_PER_STUMBLE):
            raise _UnreliableError(run, "\n  ".join([_UNRELIABLE, *self.stumbles]))


def verdict_of(item: pytest.Item, options: SearchOptions, runner: _Runner) -> Verdict:
    """Learn the roles of a test's clients without faults, then run its rounds."""
    try:
        return _searched(item, options, _Runs(runner))
    except _UnreliableError as error:
        return error.verdict
    except pytest.UsageError as error:
        return Verdict(str(error))
    except pytest.exit.Exception:
        raise
    except Exception, pytest.fail.Exception:  # An error in a hook would end pytest's run.
        return Verdict(f"The search has ended with an error:\n{traceback.format_exc()}")


def _searched(item: pytest.Item, options: SearchOptions, runs: _Runs) -> Verdict:
    first = runs.steady(lambda: runs.runner(Run(), _CALM), _FAILING)
    if any(report.skipped for report in first.reports):
        return Verdict("The test was skipped, so nothing was searched.", has_passed=True)
    limit = _PATIENCE_SECONDS + 10 * sum(report.duration for report in first.reports)
    calm = runs.steady(lambda: runs.runner(Run(limit=limit), _CALM), _NOT_REPEATABLE)
    marker = {"spare": options.spare, "disturb": options.disturb}
    for option, names in marker.items():
        if unknown := unknown_names(names, first.requests):
            return Verdict(f"{option} has {unknown[0]!r}, but the test has no such topic or group.")

    roles = roles_of(first.requests, calm.requests, **marker)
    traffic = traffic_of(first.requests, calm.requests, roles)
    children = calm.applications.possibilities() if calm.applications else scenarios.Children()
    mishaps_for = partial(
        scenarios.mishaps_of, brokers=calm.brokers, children=children, fatal=options.fatal
    )
    if not (mishaps := mishaps_for(traffic)):
        known = [sent for sent in traffic if sent.activity.kind != "the client"]
        return Verdict("\n  ".join([_NO_APPLICATION, *Coverage(known, [], marker).gaps()]))
    if options.rounds and options.rounds < default_rounds(mishaps):
        mishaps = mishaps_for(traffic, brief=True)
    coverage = Coverage(traffic, mishaps, marker)
    count = options.rounds or default_rounds(mishaps)
    rounds = _Rounds(count, options, runs, calm, Judge(calm, traffic, options.fatal), coverage)
    drawn = filter(rounds.is_worthwhile, plans(mishaps, f"{options.seed} {item.name}"))
    if options.rounds is None:
        drawn = filter(rounds.is_new, islice(drawn, count))
    until_leak = takewhile(lambda _: not rounds.left_running, drawn)
    if found := search(until_leak, count, rounds.failure_under, rounds.may_shorten):
        others = {activity for activity, role in roles.items() if role in ("test", "spared")}
        text, run = _report(found, rounds, others), found.failure
        return Verdict(text, failure=run.failure, last_run=Run(run.fired, calm.limit))
    notes = [*coverage.gaps(), *runs.stumbles, *coverage.untried()]
    notes += [f"not tried: {text}" for text in scenarios.omissions_of(traffic, children)]
    notes += [f"each run leaves the thread {name} running" for name in calm.leftovers.threads()]
    if not first.is_log_complete:
        notes.append(f"not disturbed: what precedes the last {len(first.requests)} requests")
    return rounds.verdict(notes)


def _recipe(run: Run, verb: str = "repeat") -> str:
    lines = "".join(f"    {fault.text(run.cluster_name)}\n" for fault in run.fired)
    return f"To {verb} this without the marker, begin the test with:\n\n{lines}"


def _report(found: Finding[Run], rounds: _Rounds, of_test: set[Activity]) -> str:
    """What happened, the lines that repeat it, and what to do if the faults are unfair."""
    run = found.failure
    own = [sent for sent in run.requests if not of_test.issuperset(activities_of(sent))]
    text = (
        f"{story_of(own, run.events, run.error, run.names)}\n\n"
        f"The test fails under {counted(len(run.fired), 'fault')} "
        f"(round {found.round_number}, seed {rounds.options.seed}). {rounds.tally}{_recipe(run)}\n"
    )
    if any(map(scenarios.is_for_good, run.fired)):
        text += _FOR_GOOD
    if any(fault.action == "add_instance" for fault in run.fired):
        text += "If the program never runs twice at once, pass alone=True to pabal_application."
    elif any(map(scenarios.is_deployment, run.fired)):
        text += "If the program is never stopped at work, pass deploys=False to pabal_application."
    elif any(sent.process in (0, os.getpid()) for sent in own if sent.fault):
        text += (
            f"{rounds.coverage}\n"
            "If the test itself does one of these, give its name to the marker in spare=[...], "
            "and the application's in disturb=[...]."
        )
    return text.rstrip()


@dataclass
class _Rounds:
    """Runs a test under faults, and accepts only failures that the faults have caused."""

    count: int
    options: SearchOptions
    runs: _Runs
    calm: Run
    judge: Judge
    coverage: Coverage
    done: int = 0
    tally: str = ""  # How often the latest failure has occurred, if it was pursued.
    # Crashes whose sweep has passed the last request of a piled-up batch.
    swept: set[Step] = field(default_factory=set)
    outcomes: Counter[str] = field(default_factory=Counter)
    unjudged: dict[str, str] = field(default_factory=dict)  # The first note for each advice.
    omissions: dict[str, str] = field(default_factory=dict)  # The first note of each kind.
    causes: dict[str, list[Step]] = field(default_factory=dict)  # The faults of each death.
    # The topics at which one write that fails for good has cost a whole time-out.
    slow_stops: set[str] = field(default_factory=set)
    sweeps: dict[Step, Outcome] = field(default_factory=dict)  # The latest outcome of each fault.
    left_running: str = ""  # The note about a thread that has outlived its round.
    deadline: float = math.inf  # Of the shortening, which begins with the first proven failure.

    def __str__(self) -> str:
        text = f"The test passed {counted(self.outcomes['passed'], 'round')}."
        if stops := self.outcomes["stopped"]:
            text += f" The program stopped in {stops}."
        if others := self.outcomes["not judged"]:
            text += f" {others} of {self.done} {'was' if others == 1 else 'were'} not judged."
        return text

    def verdict(self, notes: list[str]) -> Verdict:
        """The verdict if no round has failed the test."""
        problems = [*self.unjudged.values(), *filter(None, [self.left_running])]
        return Verdict(
            f"{self} {self.coverage}",
            has_passed=True,
            notes=[*notes, *self.omissions.values(), *problems],
            deaths=list(self.deaths()),
            warning="\n".join([f"pabal_faults: {self}", *problems]) if problems else "",
        )

    def may_shorten(self) -> bool:
        return monotonic() < self.deadline

    def is_worthwhile(self, steps: list[Step]) -> bool:
        # Once a failed write to a topic has cost a whole time-out, further such rounds are skipped.
        # The exception is a round that delivers the input record by record. A program that has lost
        # its only batch seems to have stopped, and only further records show whether it goes on.
        comes_singly = any(fault.method == "shorten_fetches" for fault in steps)
        topics = {fault.option("topic") for fault in steps if scenarios.is_for_good(fault)}
        if topics & self.slow_stops and not comes_singly:
            self.coverage.skipped.add(tuple(steps))
        return tuple(steps) not in self.coverage.skipped | self.coverage.abandoned

    def is_new(self, steps: list[Step]) -> bool:
        """False for a lasting error, if a single such error is known to end the program."""
        once = steps[-1].changed(end_after=None, times=1)
        is_deadly = any(once in faults for faults in self.causes.values())
        return not (scenarios.is_refusal(steps[-1]) and is_deadly)

    def deaths(self) -> Iterator[str]:
        for death, faults in self.causes.items():
            first = faults[0].text(self.calm.cluster_name)
            yield f"{death}\n    in {counted(len(faults), 'round')}, first under {first}"

    def failure_under(self, steps: list[Step]) -> Run | None:
        if self.deadline < math.inf:
            if not self._has_failed(run := self._run(steps, "shortening")):
                return None
            return run if self._has_failed(self._run(steps, "shortening")) else None
        self.done += 1
        run = self._run_plan(steps)
        for death in dict.fromkeys(run.deaths) if run.fired else ():
            self.causes.setdefault(death, []).append(run.fired[-1])
        outcome = self.judge.outcome_of(run)
        if outcome.kind == "stopped" and has_quit_early(run):
            self._note(run, outcome)
            if self._may_resume:  # So that the test sees all the output.
                run = self._run([_RESUMING, *run.steps])
            if (outcome := self.judge.outcome_of(run)).kind == "stopped":
                outcome = Outcome("not judged", "let the program finish its input")
        if outcome.kind == "failed":
            if self._is_proven(run):
                self.deadline = monotonic() + _SHORTENING_SECONDS
                return run
            outcome = Outcome("not judged", self.tally + _recipe(run, "try"))
        self.outcomes[outcome.kind] += 1
        if outcome.kind != "passed":
            self._note(run, outcome)
        sweep = steps[-1].changed(skip=0)
        if outcome.kind == "not judged" and self.sweeps.get(sweep) == outcome:
            self.coverage.end_sweep(steps)
        self.sweeps[sweep] = outcome
        return None

    def _run_plan(self, plan: list[Step]) -> Run:
        """Run the steps of a round, and again with changes if the test ends before their fault."""
        piling = {fault for mishap in self.coverage.mishaps for fault in mishap.piling}
        unpiled, crash = [fault for fault in plan if fault not in piling], plan[-1].changed(skip=0)
        run = self._run(unpiled if crash in self.swept else plan)
        is_in_vain = plan[-1] not in run.fired and not run.failure
        if is_in_vain and scenarios.needs_batch(crash) and run.steps != unpiled:
            self.swept.add(crash)  # A batch takes fewer requests than input that trickles in.
            run = self._run(unpiled)
        (self.coverage.tried if plan[-1] in run.fired else self.coverage.unreached).add(tuple(plan))
        faults = [fault for fault in run.steps if fault.method != "allow_restarts"]
        skip = min(fault.option("skip", 0) - fault.least_skip for fault in faults)
        if skip and not run.fired:
            # This run had fewer requests, because its batches were larger.
            shift = (skip + 1) // 2
            earlier = {fault: fault.changed(skip=fault.option("skip") - shift) for fault in faults}
            run = self._run([earlier.get(fault, fault) for fault in run.steps])
        return run

    @cached_property
    def _may_resume(self) -> bool:
        """False if further starts fail the test even without faults."""
        return not self.runs.runner(Run([_RESUMING], self.calm.limit), _CALM).failure

    def _note(self, run: Run, outcome: Outcome) -> None:
        cause = f"under {self._last_fault(run)} ({run.error})"
        if outcome.kind == "stopped":
            note = f"the application stops {cause}; with fatal=True that fails"
            self.omissions.setdefault(run.error.partition(":")[0], note)
        else:
            what = "not judged:" if run.failure else "the test skips itself"
            self.unjudged.setdefault(outcome.advice, f"{what} {cause}\n    {outcome.advice}")
        if run.has_failed_check and self.judge.has_waited(run):
            lost = filter(scenarios.is_for_good, run.fired)
            self.slow_stops.update(step.option("topic") for step in lost if step.option("times"))

    def _run(self, steps: list[Step], progress: str = "") -> Run:
        return self.runs.steady(lambda: self._run_once(steps, progress))

    def _run_once(self, steps: list[Step], progress: str = "") -> Run:
        may_stop = any(scenarios.is_for_good(one) or scenarios.is_deployment(one) for one in steps)
        groups = self.judge.groups if may_stop and not self.options.fatal else ()
        run = Run(steps, self.calm.limit, groups, self.options.may_raise)
        if steps and not self.left_running:
            run.leftovers = Leftovers(allowed_threads=len(self.calm.leftovers.threads()))
        self.runs.runner(run, progress or f"round {self.done}/{self.count}")
        if run.leftovers.has_extra_threads:
            names = " and ".join(run.leftovers.threads())
            self.left_running = _LEFT_RUNNING.format(self.done, names, self._last_fault(run))
        for obstacle in run.obstacles:
            self.omissions.setdefault(obstacle.partition(":")[0], f"{obstacle} (round {self.done})")
        self.coverage.fired.update(run.fired)
        return run

    def _last_fault(self, run: Run) -> str:
        return (run.fired or run.steps)[-1].text(self.calm.cluster_name)

    def _has_failed(self, run: Run) -> bool:
        return bool(run.fired) and self.judge.outcome_of(run).kind == "failed"

    def _is_proven(self, run: Run) -> bool:
        """Whether a failure repeats, while several runs in a row pass without faults."""
        self.tally = ""
        for attempt in range(1, _REPEATS + 1):
            if self._has_failed(self._run(run.steps, "repeating")):
                passes = 0
                while passes < attempt * _CONTROLS:
                    stumbles = len(self.runs.stumbles)
                    self._run([], _CALM)
                    passes = passes + 1 if len(self.runs.stumbles) == stumbles else 0
                return True
        if run.fired == run.steps and all(map(scenarios.is_gentle, run.fired)):
            # The test failed under mere delays, as it also would on a busy machine.
            raise _UnreliableError(run)
        if self._pursue(run.steps):
            return True
        note = f"round {self.done} failed, but passed {_REPEATS} times with the same faults"
        self.runs.add_stumble(run, note)
        return False

    def _pursue(self, steps: list[Step]) -> bool:
        """Run the test with and without faults in turn; return whether they are to blame."""
        patience = max(_PURSUITS, (self.count - self.runs.count) // 2)
        attempts: list[bool] = []  # Whether each run has failed.
        controls: list[bool] = []

        def is_blamed() -> bool:
            return sum(attempts) >= _RARE_FAILURES * (1 + sum(controls))

        while sum(controls) < 2 and (len(attempts) < patience or any(attempts[-patience:])):
            if not is_blamed():
                attempts.append(self._has_failed(self._run_once(steps, "pursuing")))
            elif len(controls) >= 2 * len(attempts):  # Twice as many controls rule out chance.
                break
            controls.append(bool(self._run_once([], _CALM).failure))
        self.runs.count += len(attempts) + len(controls)
        self.tally = (
            f"It failed {1 + sum(attempts)} of {1 + _REPEATS + len(attempts)} runs with the "
            f"faults, and {sum(controls)} of {len(controls)} without. "
        )
        return is_blamed()
