"""The command ``pabal streams``."""

from __future__ import annotations

import json
import logging
import shlex
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from pabal._cli.cli import main
from pabal.streams import Streams
from python.streams.live import PROGRAMS, Instance, Topics, eventually, http
from python.streams.live_programs import entries, new_ledger

Run = Callable[..., str]

LEDGER = f"{PROGRAMS}:ledger"


@pytest.fixture
def run(
    topics: Topics, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Iterator[Run]:
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(logging.root, "handlers", [])
    level = logging.getLogger("pabal").level

    def call(line: str, status: int = 0) -> str:
        returned = main(["streams", *shlex.split(line), "-b", topics.servers])
        printed = capsys.readouterr()
        assert returned == status, printed.err
        return printed.out + printed.err if status else printed.out

    yield call
    logging.getLogger("pabal").setLevel(level)


def test_a_query_prints_every_digit(run: Run, topics: Topics) -> None:
    rates = '{"é": [0.12345678901234567890123, 1E400, 9.50], "note": "1.10"}'
    topics.send("entries", [rates], key=lambda _: "a")
    program = Streams("rates")
    program.table("entries", dict)
    with program.start(topics.servers) as running:
        running.wait_until_caught_up()
        row = '"value": ' + rates.replace("é", r"\u00e9") + "}\n"
        assert run("query rates entries a") == "{" + row
        assert run("query rates entries") == '{"key": "a", ' + row
        assert "\n      0.12345678901234567890123,\n" in run("query rates entries a --json")


def test_plan_run_and_reset(run: Run, topics: Topics, tmp_path: Path) -> None:
    topics.send("entries", entries(0, 5))
    before = json.loads(run(f"plan {LEDGER} --json"))
    assert {change["kind"] for change in before["state"]} == {"new"}
    assert before["new_topics"]["ledger-sums-changelog"] == 3
    assert run(f"reset {LEDGER}") == "ledger has nothing to reset\n"

    state = f"-X state.dir={tmp_path}"
    run(f"run python.streams.live_programs:ledger --until end {state}")
    assert len(topics.values("copies")) == 5
    assert "sums      kept" in run(f"plan {LEDGER}")
    refusal = run(f"plan {PROGRAMS}:retyped", 1)
    assert "sums incompatible" in " ".join(refusal.split())
    assert "pabal: the state sums would be lost" in refusal

    planned = run(f"reset {LEDGER} --dry-run {state}")
    assert "would remove the topic ledger-sums-changelog\n" in planned
    assert planned.endswith(f"would remove the folder {tmp_path / 'ledger'}\n")
    assert run(f"reset {LEDGER} {state}") == planned.replace("would remove", "removed")
    assert list(tmp_path.iterdir()) == []
    run(f"run {PROGRAMS}:retyped --until end")
    assert len(topics.values("copies")) == 10


def test_describe_query_pause_and_resume(run: Run, topics: Topics, tmp_path: Path) -> None:
    assert run("describe ledger", 1) == "pabal: no instance of ledger is running\n"
    topics.send("entries", entries(0, 5))
    with (
        new_ledger().start(topics.servers, state_dir=tmp_path / "a") as first,
        new_ledger().start(topics.servers, state_dir=tmp_path / "b") as second,
    ):
        second.wait_until_caught_up()
        described = run(f"describe {LEDGER}")
        assert described.startswith("ledger: 2 instances\n")
        assert first.url in described and second.url in described and "TASK" in described
        assert run("query ledger balances a3") == '{"total": 3, "count": 1}\n'
        assert len(run("query ledger balances --limit 4").splitlines()) == 4
        assert run("query ledger balances b", 1) == "pabal: the table balances has no key 'b'\n"
        assert f"{first.url}: paused entries\n" in run("pause ledger copies")
        assert first.paused == second.paused == ["entries"]
        assert f"{second.url}: paused nothing\n" in run("resume ledger")
        assert "stop its 2 instances first" in run(f"reset {LEDGER}", 1)


def test_an_instance_that_does_not_answer_is_named(
    run: Run, topics: Topics, spawn: Callable[..., Instance]
) -> None:
    instance = spawn("ledger", topics.servers, "a")
    eventually(lambda: http(f"{instance.url}/health")[1]["state"] == "running")
    instance.kill()
    assert f"of which 0 answered; no answer came from {instance.url}" in run("pause ledger", 1)


def test_mistakes_in_naming_a_program(run: Run, tmp_path: Path) -> None:
    for name in ("json", "no_program"):
        (tmp_path / f"{name}.py").touch()
    for target, message in {
        "shop": "invalid program 'shop': expected FILE.py:NAME or MODULE:NAME",
        "absent.py:shop": "there is no file absent.py",
        "absent:shop": "there is no module absent; the name of a file ends in .py",
        f"{PROGRAMS}": f"has several programs: write {LEDGER} or ",
        f"{PROGRAMS}:shop": f"has no program shop: write {LEDGER} or ",
        f"{tmp_path}/no_program.py": "has no pabal.Streams at its top level",
        f"{tmp_path}/json.py:shop": "cannot be imported as the module json: rename the file",
        f"{LEDGER} -X num.threads=2": "did you mean num_stream_threads?",
    }.items():
        assert message in run(f"run {target}", 1)
