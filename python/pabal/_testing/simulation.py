"""Runs ``pabal-sim``, the deterministic simulator, and reads its results."""

from __future__ import annotations

import contextlib
import functools
import html
import json
import os
import random
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, NamedTuple, Self, TypeAlias

from pabal._base.display import progress_line
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._base.real_time import is_readable_by, monotonic
from pabal._host import watchdog
from pabal._host.programs import native_program
from pabal.errors import PabalError
lazy from pabal.errors import InvalidConfigError

__all__ = [
    "HistoryEvent",
    "InvariantViolated",
    "Progress",
    "Simulation",
    "SimulationResult",
    "sabotages",
    "scenario_text",
    "scenarios",
]

Verdict: TypeAlias = Literal["passed", "safety", "liveness", "crash"]

_MISUSED = 1
_CRASHED = 3
_HISTORY_SHOWN = 20
_FRESH_SEEDS = 1_000_000


class HistoryEvent(NamedTuple):
    """An event of a run, such as a fault.

    Attributes
    ----------
    seconds : float
        The simulated time.
    what : str
        The event, e.g. ``broker 1 is killed``.
    """

    seconds: float
    what: str


class Progress(NamedTuple):
    """The progress of a run.

    Attributes
    ----------
    simulated_seconds, elapsed_seconds : float
        The simulated and the real time since the start.
    events : int
        Number of actions, messages and disk operations so far.
    """

    simulated_seconds: float
    elapsed_seconds: float
    events: int


@dataclass(frozen=True)
class SimulationResult:
    """The result of a run.

    Attributes
    ----------
    scenario, seed, sabotage : str, int, str
        The parameters of the run. ``sabotage`` is empty if there was none.
    verdict : {"passed", "safety", "liveness", "crash"}
        ``"safety"`` if an invariant was violated, ``"liveness"`` if the cluster did not recover
        after the last fault, ``"crash"`` if an assertion of a broker failed.
    invariant, what : str
        The violated invariant, as in docs/INVARIANTS.md, and the violation; empty if there is none.
    trace_hash : str
        A hash of all actions, messages and disk operations: equal for equal seeds.
    events : int
        The number of these.
    simulated_seconds, elapsed_seconds : float
        The simulated and the real duration.
    lives : int
        How often a broker was started.
    answers : dict
        Number of successful client requests by kind, such as acknowledged batches.
    faults : dict
        Number of faults by kind.
    probes : dict
        How often the run reached rarely executed places of the brokers' code.
    unreached : tuple of str
        Places that the scenario should reach, and this run did not. Ten seeds together must.
    history : tuple of HistoryEvent
        The events of the run, in order.
    replay : str
        A line of Python that repeats the run.
    command : str
        A shell command that repeats it; empty if the scenario is a mapping.
    """

    scenario: str
    seed: int
    sabotage: str
    verdict: Verdict
    invariant: str = ""
    what: str = ""
    trace_hash: str = ""
    events: int = 0
    simulated_seconds: float = 0.0
    elapsed_seconds: float = 0.0
    lives: int = 0
    answers: dict[str, int] = field(default_factory=dict)
    faults: dict[str, int] = field(default_factory=dict)
    probes: dict[str, int] = field(default_factory=dict)
    unreached: tuple[str, ...] = ()
    history: tuple[HistoryEvent, ...] = ()
    replay: str = ""
    command: str = ""

    @property
    def passed(self) -> bool:
        """Whether no invariant was violated and the cluster recovered."""
        return self.verdict == "passed"

    @property
    def speed(self) -> float:
        """Simulated seconds per second.

        Examples
        --------
        >>> SimulationResult("kill", 1, "", "passed", simulated_seconds=9, elapsed_seconds=3).speed
        3.0
        """
        return self.simulated_seconds / self.elapsed_seconds if self.elapsed_seconds else 0.0

    def __str__(self) -> str:
        return "\n".join(
            [self._headline(), *(f"  {name}: {value}" for name, value in self._facts())]
        )

    def __repr__(self) -> str:
        return f"<pabal.SimulationResult {self._headline()}>"

    def _headline(self) -> str:
        broken = f" with {self.sabotage}" if self.sabotage else ""
        verdict = self.verdict if self.passed else self.verdict.upper()
        return (
            f"{self.scenario}{broken}, seed {self.seed}: {verdict}, "
            f"{self.simulated_seconds:.1f} s simulated in {self.elapsed_seconds:.1f} s"
        )

    def _facts(self) -> Iterator[tuple[str, str]]:
        if not self.passed:
            yield self.invariant or self.verdict, self.what
            yield "replay", self.replay
        events = counted(self.events, "event", commas=True)
        yield "trace", f"{self.trace_hash or 'unfinished'}, {events}"
        yield "lives of brokers", str(self.lives)
        counts = (("answers", self.answers), ("faults", self.faults), ("probes", self.probes))
        for name, numbers in counts:
            if numbers:
                yield name, ", ".join(f"{key} {count:,}" for key, count in numbers.items())
        if self.unreached:
            yield "not reached", ", ".join(self.unreached)

    def _repr_html_(self) -> str:
        rows = "".join(
            f"<tr><th>{html.escape(name)}</th><td>{html.escape(value)}</td></tr>"
            for name, value in self._facts()
        )
        shown = self.history if self.passed else self.history[-_HISTORY_SHOWN:]
        events = "".join(
            f"<tr><td>{event.seconds:.3f} s</td><td>{html.escape(event.what)}</td></tr>"
            for event in shown
        )
        return (
            f"<b>{html.escape(self._headline())}</b><table>{rows}</table>"
            f"<details{'' if self.passed else ' open'}><summary>history</summary>"
            f"<table>{events}</table></details>"
        )


class InvariantViolated(PabalError):
    """A simulation violated an invariant, or a broker crashed in it.

    The message has a line of Python that repeats the run.

    Attributes
    ----------
    result : SimulationResult
        The result of the run.
    """

    __module__ = "pabal"

    def __init__(self, result: SimulationResult) -> None:
        last = "".join(
            f"\n  {event.seconds:10.3f} s  {event.what}" for event in result.history[-5:]
        )
        super().__init__(
            f"{result.verdict}: {result.invariant + ': ' if result.invariant else ''}{result.what}"
            f"\nreplay with: {result.replay}\nlast events:{last or ' none'}"
        )
        self.result = result

    def __reduce__(self) -> tuple[type[InvariantViolated], tuple[SimulationResult]]:
        return InvariantViolated, (self.result,)


class Simulation:
    """A run of a cluster in a simulated world.

    Parameters
    ----------
    seed : int, optional
        Determines all faults, latencies, client requests and the order of threads. By default it is
        random.
    scenario : str, path or mapping
        The cluster, its clients and the faults: one of `scenarios`, the path of a TOML file of the
        same form, or its content as a mapping.
    sabotage : str, optional
        One of `sabotages`: a deliberate bug in the broker or its world, to check that it is found.

    Raises
    ------
    ValueError
        If there is no such scenario or sabotage.
    FileNotFoundError
        If ``scenario`` is the path of a file that does not exist.

    Examples
    --------
    >>> import pabal
    >>> simulation = pabal.Simulation(seed=42, scenario="kill")
    >>> result = simulation.run()
    >>> result.verdict
    'passed'
    >>> simulation.run().trace_hash == result.trace_hash
    True

    With a scenario of your own:

    >>> scenario = {
    ...     "brokers": 3,
    ...     "safety_ms": 3000,
    ...     "topic": [{"name": "orders", "partitions": 2, "replication_factor": 3}],
    ...     "workload": [{"kind": "produce", "clients": 2, "pause_ms": [0, 50]}],
    ...     "fault": [{"kind": "kill", "every_ms": [500, 1000]}],
    ... }
    >>> pabal.Simulation(seed=7, scenario=scenario).run().passed
    True
    """

    def __init__(
        self,
        *,
        seed: int | None = None,
        scenario: str | os.PathLike[str] | Mapping[str, object] = "leader_change",
        sabotage: str | None = None,
    ) -> None:
        if seed is None:
            seed = _FRESH_SEEDS + random.SystemRandom().getrandbits(32)
        if not isinstance(seed, int) or isinstance(seed, bool):
            raise TypeError(f"seed must be an integer, not {type(seed).__name__}")
        if not 0 <= seed < 2**64:
            raise ValueError(f"seed must be between 0 and 2**64 - 1, not {seed}")
        self._seed = seed
        self._text = ""  # The TOML of a scenario that was given as a mapping.
        self._path: Path | None = None
        if isinstance(scenario, Mapping):
            self._text = _toml(scenario)
            self._name = re.sub(r"[^\w.-]", "_", str(scenario.get("name", "scenario")))
            self._given = repr(dict(scenario))
        elif isinstance(scenario, str) and not ("/" in scenario or scenario.endswith(".toml")):
            if scenario not in _listed()["scenarios"]:
                known = ", ".join(_listed()["scenarios"])
                raise ValueError(
                    f"unknown scenario {scenario!r}: expected {known} or the path of a .toml file"
                )
            self._name, self._given = scenario, repr(scenario)
        else:
            self._path = Path(scenario)
            if not self._path.is_file():
                raise FileNotFoundError(f"no such scenario file: {self._path}")
            self._name, self._given = self._path.stem, repr(str(self._path))
        if sabotage is not None and sabotage not in _listed()["sabotages"]:
            raise ValueError(
                f"unknown sabotage {sabotage!r}: pabal.simulation.sabotages() lists them"
            )
        self._sabotage = sabotage or ""

    @property
    def seed(self) -> int:
        """The seed of the run."""
        return self._seed

    @property
    def scenario(self) -> str:
        """The scenario's name."""
        return self._name

    @property
    def replay(self) -> str:
        """A line of Python that repeats the run.

        Examples
        --------
        >>> Simulation(seed=3, scenario="cut").replay
        "pabal.Simulation(seed=3, scenario='cut').run()"
        """
        broken = f", sabotage={self._sabotage!r}" if self._sabotage else ""
        return f"pabal.Simulation(seed={self._seed}, scenario={self._given}{broken}).run()"

    @property
    def command(self) -> str:
        """A shell command that repeats the run; empty if the scenario is a mapping.

        Examples
        --------
        >>> Simulation(seed=3, scenario="cut").command
        'pabal-sim --scenario cut --seed 3'
        """
        if self._text:
            return ""
        broken = f" --sabotage {self._sabotage}" if self._sabotage else ""
        return f"pabal-sim --scenario {self._path or self._name} --seed {self._seed}{broken}"

    def run(
        self,
        *,
        check: bool = True,
        timeout: Duration | None = None,
        progress: bool | Callable[[Progress], object] | None = None,
        trace: Callable[[str], object] | None = None,
    ) -> SimulationResult:
        """Run to the end, or to the first violation of an invariant.

        Parameters
        ----------
        check : bool
            Whether to raise `InvariantViolated` if the run does not pass.
        timeout : timedelta or float, optional
            The time limit in real time, in seconds.
        progress : bool or callable, optional
            Called with a `Progress` about once per simulated second. Without a function, a terminal
            or notebook shows the progress, unless this is ``False``.
        trace : callable, optional
            Called with a line for each action, message and disk operation, e.g. ``print``.

        Raises
        ------
        InvariantViolated
            If an invariant was violated, the cluster did not recover, or a broker crashed.
        TimeoutError
            If the run takes longer than ``timeout``.
        pabal.errors.InvalidConfigError
            If the scenario has an unknown key or an invalid value.

        Examples
        --------
        >>> result = Simulation(seed=1, scenario="kill").run(progress=False)
        >>> result.faults["kill"] > 0
        True
        >>> print(result.history[0].what)
        the broker is up

        A disk that loses its page cache violates an invariant:

        >>> broken = Simulation(seed=1, scenario="kill", sabotage="disk-forgets-page-cache")
        >>> broken.run(check=False, progress=False).invariant
        'acked-never-lost'
        """
        limit = None if timeout is None else seconds(timeout, "timeout")
        with progress_line() as show:

            def tell(now: Progress) -> None:
                if callable(progress):
                    progress(now)
                elif progress is not False:
                    events = counted(now.events, "event", commas=True)
                    run = f"{self.scenario}, seed {self.seed}"
                    show(None, f"{run}: {now.simulated_seconds:.0f} s simulated, {events}")

            result = self._carry_out(limit, tell, trace)
        if check and not result.passed:
            raise InvariantViolated(result)
        return result

    def sweep(
        self,
        count: int,
        *,
        check: bool = True,
        timeout: Duration | None = None,
        progress: bool | Callable[[Progress], object] | None = None,
    ) -> list[SimulationResult]:
        """Run ``count`` seeds, starting with this one. The other parameters are those of `run`.

        Examples
        --------
        >>> results = Simulation(seed=1, scenario="kill").sweep(3, progress=False)
        >>> [result.seed for result in results]
        [1, 2, 3]
        """
        results = []
        for seed in range(self._seed, self._seed + count):
            results.append(
                self._with_seed(seed).run(check=check, timeout=timeout, progress=progress)
            )
        return results

    def _with_seed(self, seed: int) -> Simulation:
        other = object.__new__(Simulation)
        other.__dict__.update(self.__dict__, _seed=seed)
        return other

    def _carry_out(
        self,
        timeout: float | None,
        progress: Callable[[Progress], object],
        trace: Callable[[str], object] | None,
    ) -> SimulationResult:
        begin = monotonic()
        history: list[HistoryEvent] = []
        last = Progress(0.0, 0.0, 0)
        end: dict[str, Any] | None = None
        with contextlib.ExitStack() as stack:
            errors = stack.enter_context(tempfile.TemporaryFile("w+b"))
            child = stack.enter_context(_Child(self._words(stack, trace is not None), errors))
            for line in child.lines(timeout, f"{self.replay} did not end"):
                message: dict[str, Any] = json.loads(line)
                if "trace" in message and trace is not None:
                    trace(message["trace"])
                elif "history" in message:
                    event = message["history"]
                    history.append(HistoryEvent(event["at_us"] / 1e6, event["what"]))
                elif "progress" in message:
                    event = message["progress"]
                    elapsed = monotonic() - begin
                    last = Progress(event["at_us"] / 1e6, elapsed, event["events"])
                    progress(last)
                elif "result" in message:
                    end = message["result"]
            code = child.wait()
            errors.seek(0)
            complaint = errors.read().decode(errors="replace").strip()
        elapsed = monotonic() - begin
        if end is None:
            if code == _MISUSED:
                raise InvalidConfigError(complaint.removeprefix("pabal-sim: "))
            return SimulationResult(
                **self._own(),
                verdict="crash",
                what=_last_words(complaint, code),
                events=last.events,
                simulated_seconds=last.simulated_seconds,
                elapsed_seconds=elapsed,
                history=tuple(history),
            )
        return SimulationResult(
            **self._own(),
            verdict=end["verdict"],
            invariant=end["invariant"],
            what=end["what"],
            trace_hash=end["trace_hash"],
            events=end["events"],
            simulated_seconds=end["simulated_us"] / 1e6,
            elapsed_seconds=elapsed,
            lives=end["lives"],
            answers=end["answers"],
            faults=end["faults"],
            probes=end["probes"],
            unreached=tuple(place for place in end["must_reach"] if place not in end["probes"]),
            history=tuple(history),
        )

    def _own(self) -> dict[str, Any]:
        return {
            "scenario": self._name,
            "seed": self._seed,
            "sabotage": self._sabotage,
            "replay": self.replay,
            "command": self.command,
        }

    def _words(self, stack: contextlib.ExitStack, trace: bool) -> list[str]:
        scenario = str(self._path.absolute()) if self._path else self._name
        if self._text:
            directory = watchdog.make_directory()
            stack.callback(watchdog.remove_directory, directory)
            file = directory / f"{self._name}.toml"
            file.write_text(self._text, encoding="utf-8")
            scenario = str(file)
        words = ["--scenario", scenario, "--seed", str(self._seed), "--json"]
        if self._sabotage:
            words += ["--sabotage", self._sabotage]
        return [*words, "--trace"] if trace else words

    def __repr__(self) -> str:
        broken = f", sabotage={self._sabotage!r}" if self._sabotage else ""
        return f"pabal.Simulation(seed={self._seed}, scenario={self._given}{broken})"


def scenarios() -> dict[str, str]:
    """Return the built-in scenarios with their descriptions.

    `scenario_text` returns one as TOML, as a start for your own.

    Examples
    --------
    >>> "leader_change" in scenarios()
    True
    """
    return {name: entry["description"] for name, entry in _listed()["scenarios"].items()}


def scenario_text(name: str) -> str:
    """Return a built-in scenario as TOML.

    Examples
    --------
    >>> "[[fault]]" in scenario_text("kill")
    True
    """
    return str(_listed()["scenarios"][name]["content"])


def sabotages() -> dict[str, str]:
    """Return the deliberate bugs that a run can have, and the scenario that finds each.

    Examples
    --------
    >>> sabotages()["vote-is-given-twice"]
    'a broker that votes for two candidates in one epoch; noticed in quorum'
    """
    return {
        name: f"a broker that {entry['what']}; noticed in {entry['scenario']}"
        for name, entry in _listed()["sabotages"].items()
    }


@functools.cache
def _listed() -> dict[str, dict[str, dict[str, Any]]]:
    done = subprocess.run(
        [str(native_program("pabal-sim")), "--list", "--json"],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        raise PabalError(f"pabal-sim failed with status {done.returncode}: {done.stderr.strip()}")
    listed = json.loads(done.stdout)
    return {
        "scenarios": {entry["name"]: entry for entry in listed["scenarios"]},
        "sabotages": {entry["id"]: entry for entry in listed["sabotages"]},
    }


class _Child:
    """The process of one run, which is killed at the end of its ``with`` block."""

    def __init__(self, words: list[str], errors: Any) -> None:
        self._process = subprocess.Popen(
            [str(native_program("pabal-sim")), *words],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
        )
        watchdog.watch_process(self._process.pid)

    def lines(self, timeout: float | None, complaint: str) -> Iterator[bytes]:
        """Yield the lines that the process writes, until it ends."""
        assert self._process.stdout is not None
        descriptor = self._process.stdout.fileno()
        deadline = None if timeout is None else monotonic() + timeout
        rest = b""
        while True:
            if not is_readable_by(deadline, descriptor):
                raise TimeoutError(f"{complaint} after {timeout:g} s")
            chunk = os.read(descriptor, 1 << 16)
            if not chunk:
                return
            *whole, rest = (rest + chunk).split(b"\n")
            yield from whole

    def wait(self) -> int:
        return self._process.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._process.poll() is None:
            self._process.kill()
        self._process.wait()
        if self._process.stdout is not None:
            self._process.stdout.close()


def _last_words(complaint: str, code: int) -> str:
    lines = [line for line in complaint.splitlines() if not line.startswith("crash; replay with")]
    if lines:
        return "\n".join(lines[-5:])
    return f"pabal-sim failed with status {code}" if code != _CRASHED else "the process was killed"


def _toml(scenario: Mapping[str, object]) -> str:
    """``scenario`` as TOML, one top-level key per line."""
    return "".join(
        f"{_toml_key(key)} = {_toml_value(key, value)}\n"
        for key, value in scenario.items()
        if key != "name"
    )


def _toml_key(key: object) -> str:
    if not isinstance(key, str):
        raise TypeError(f"the keys of a scenario must be str, not {type(key).__name__}")
    return json.dumps(key, ensure_ascii=False)


def _toml_value(key: str, value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int):
        return str(value)
    if isinstance(value, str):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, Mapping):
        entries = (f"{_toml_key(name)} = {_toml_value(key, one)}" for name, one in value.items())
        return "{ " + ", ".join(entries) + " }"
    if isinstance(value, (list, tuple, range)):
        return "[" + ", ".join(_toml_value(key, one) for one in value) + "]"
    raise TypeError(
        f"{key} of a scenario must be a bool, int, str, list or mapping, not {type(value).__name__}"
    )
