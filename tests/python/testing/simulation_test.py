"""`pabal.Simulation` as scripts use it."""

from __future__ import annotations

import pickle
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

import pabal
from pabal import simulation
from pabal._host.programs import native_program
from pabal.errors import InvalidConfigError
from support.manual import read_page

ROOT = Path(__file__).parents[3]

SHORT: dict[str, object] = {
    "description": "Three brokers, one of which is killed.",
    "safety_ms": 2000,
    "brokers": 3,
    "topic": [{"name": "orders", "partitions": 2, "replication_factor": 3}],
    "workload": [{"kind": "produce", "clients": 2, "idempotent": True, "pause_ms": [0, 50]}],
    "fault": [{"kind": "kill", "every_ms": [300, 800], "lasts_ms": [1, 300]}],
}


def test_equal_seeds_give_equal_runs() -> None:
    first, second = (pabal.Simulation(seed=7, scenario=SHORT).run() for _ in range(2))
    other = pabal.Simulation(seed=8, scenario=SHORT).run()
    assert first.passed
    assert first.trace_hash == second.trace_hash != other.trace_hash
    assert re.fullmatch(r"[0-9a-f]{16}", first.trace_hash)
    assert first.events == second.events > 1000
    assert first.history == second.history


def test_a_result_has_answers_faults_and_history() -> None:
    result = pabal.Simulation(seed=3, scenario=SHORT).run()
    assert result.simulated_seconds > 2
    assert result.elapsed_seconds > 0
    assert result.speed > 0
    assert result.answers["idempotent producers"] > 10
    assert result.faults["kill"] > 0
    assert result.lives >= 3 + result.faults["kill"]
    events = [event.what for event in result.history]
    assert any(re.fullmatch(r"broker \d is killed", what) for what in events)
    assert "all faults have ended" in events
    times = [event.seconds for event in result.history]
    assert times == sorted(times)
    assert times[-1] <= result.simulated_seconds
    # The installed program reports probes, too.
    assert result.probes


def test_a_violation_is_raised_with_a_line_that_repeats_it() -> None:
    broken = pabal.Simulation(seed=1, scenario="kill", sabotage="disk-forgets-page-cache")
    with pytest.raises(pabal.InvariantViolated) as raised:
        broken.run()
    result = raised.value.result
    assert result.verdict == "safety"
    assert result.invariant == "acked-never-lost"
    assert broken.replay in str(raised.value)
    assert "replay" in str(result)
    assert "disk-forgets-page-cache" in repr(result)
    again = pickle.loads(pickle.dumps(raised.value))
    assert again.result.trace_hash == result.trace_hash
    # Both lines repeat the run: in Python and in a shell.
    replayed = eval(broken.replay.replace(".run()", ".run(check=False)"), {"pabal": pabal})
    assert replayed.trace_hash == result.trace_hash
    words = shlex.split(broken.command)
    done = subprocess.run(
        [str(native_program(words[0])), *words[1:]],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 4
    assert "acked-never-lost" in done.stdout


def test_a_probe_in_the_broker_can_be_required() -> None:
    for seed in range(1, 6):
        broken = pabal.Simulation(seed=seed, scenario="kill", sabotage="offset-is-repeated")
        result = broken.run(check=False)
        if not result.passed:
            return
    raise AssertionError("no seed found the duplicate offsets")


def test_a_run_without_the_sabotaged_event_passes() -> None:
    harmless = pabal.Simulation(seed=2, scenario="kill", sabotage="vote-is-given-twice")
    assert harmless.run().passed


def test_scenarios_come_with_the_package() -> None:
    known = simulation.scenarios()
    assert {path.stem for path in (ROOT / "tests" / "core" / "sim").glob("*.toml")} == set(known)
    assert all(known.values())
    assert "leader_change" in {entry.rsplit()[-1] for entry in simulation.sabotages().values()}


def test_a_scenario_may_be_a_file(tmp_path: Path) -> None:
    path = tmp_path / "mine.toml"
    path.write_text(simulation.scenario_text("kill"), encoding="utf-8")
    given = pabal.Simulation(seed=4, scenario=path)
    assert given.scenario == "mine"
    assert given.command == f"pabal-sim --scenario {path} --seed 4"
    named = pabal.Simulation(seed=4, scenario="kill").run()
    assert given.run().trace_hash == named.trace_hash
    assert pabal.Simulation(seed=4, scenario=str(path)).run().trace_hash == named.trace_hash


def test_invalid_arguments_are_refused(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="unknown scenario 'kil': expected .*kill"):
        pabal.Simulation(scenario="kil")
    with pytest.raises(FileNotFoundError, match=r"nowhere\.toml"):
        pabal.Simulation(scenario=tmp_path / "nowhere.toml")
    with pytest.raises(ValueError, match="sabotages"):
        pabal.Simulation(scenario="kill", sabotage="coffee")
    with pytest.raises(ValueError, match="-1"):
        pabal.Simulation(seed=-1)
    with pytest.raises(TypeError, match="str"):
        pabal.Simulation(seed="1")  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="safety_ms of a scenario must be .* not float"):
        pabal.Simulation(scenario={**SHORT, "safety_ms": 0.5})


@pytest.mark.parametrize(
    ("change", "complaint"),
    [
        ({"brokrs": 3}, "brokrs is not a known key"),
        ({"safety_ms": "long"}, "safety_ms has the wrong type"),
        ({"topic": []}, "needs a topic"),
        ({"fault": [{"kind": "kill", "every_ms": [5, 1]}]}, r"every_ms must be \[least, most\]"),
        ({"fault": [{"kind": "fire"}]}, "kind is 'fire', which is not a fault"),
        ({"broker": {"log.rol.ms": 5}}, "no broker setting 'log.rol.ms'; did you mean"),
        ({"broker": {"log.roll.ms": "long"}}, "log.roll.ms cannot be 'long'"),
    ],
)
def test_an_invalid_scenario_is_refused(change: dict[str, object], complaint: str) -> None:
    with pytest.raises(InvalidConfigError, match=complaint):
        pabal.Simulation(seed=1, scenario={**SHORT, **change}).run()


def test_strings_of_a_scenario_may_have_any_character() -> None:
    odd = {**SHORT, "name": "a/b c", "description": 'a "quoted" \\ \n\tключ', "safety_ms": 200}
    given = pabal.Simulation(seed=1, scenario=odd)
    assert given.scenario == "a_b_c"
    assert given.run().passed


def test_progress_and_trace() -> None:
    seen: list[simulation.Progress] = []
    lines: list[str] = []
    given = pabal.Simulation(seed=5, scenario=SHORT)
    result = given.run(progress=seen.append, trace=lines.append)
    assert len(seen) >= 2
    assert [one.simulated_seconds for one in seen] == sorted(one.simulated_seconds for one in seen)
    assert seen[-1].events <= result.events
    assert len(lines) > 1000
    assert any("network-deliver" in line for line in lines)
    # Progress and trace do not change the run.
    assert given.run().trace_hash == result.trace_hash


def test_a_run_can_be_interrupted() -> None:
    class Enough(Exception):
        pass

    def stop(_: object) -> None:
        raise Enough

    with pytest.raises(Enough):
        pabal.Simulation(seed=5, scenario="steady").run(progress=stop)
    with pytest.raises(TimeoutError, match="scenario='steady'"):
        pabal.Simulation(seed=5, scenario="steady").run(timeout=0.05)


def test_a_sweep_runs_seeds_one_after_the_other() -> None:
    results = pabal.Simulation(seed=10, scenario={**SHORT, "safety_ms": 300}).sweep(3)
    assert [result.seed for result in results] == [10, 11, 12]
    assert len({result.trace_hash for result in results}) == 3


def test_default_seeds_differ() -> None:
    seeds = {pabal.Simulation().seed for _ in range(5)}
    assert len(seeds) == 5


def test_results_as_text_and_tables() -> None:
    passed = simulation.SimulationResult(
        "cut", 3, "", "passed", history=(simulation.HistoryEvent(1.5, "<broker 1> is killed"),)
    )
    assert "&lt;broker 1&gt; is killed" in passed._repr_html_()
    assert "1.500 s" in passed._repr_html_()
    failed = simulation.SimulationResult("cut", 3, "", "liveness", "liveness", "[a] & [b]")
    assert "LIVENESS" in str(failed)
    assert "[a] & [b]" in str(failed)


def test_examples_about_simulations_run(tmp_path: Path) -> None:
    text = read_page("internals/simulator")
    examples = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    assert len(examples) >= 2
    for example in examples:
        subprocess.run(
            [sys.executable, "-W", "error", "-c", example], check=True, timeout=120, cwd=tmp_path
        )
