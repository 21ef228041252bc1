"""Follows the tutorial from top to bottom, as a reader would."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pabal._cli.background import BackgroundCluster, clusters
from support.manual import read_page, run_page

PAGE = read_page("guides/tutorial")
SCRIPT = r"`(\w+\.py)`:\n\n```python\n(.*?)```"
CONSOLE = r"```console\n(.*?)```"


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_the_python_session_prints_what_the_page_shows(tmp_path: Path) -> None:
    run_page(re.sub(rf"{SCRIPT}|{CONSOLE}", "", PAGE, flags=re.DOTALL), tmp_path)


def test_the_commands_do_what_the_page_says(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    port = ""
    try:
        for step in "".join(re.findall(CONSOLE, PAGE, re.DOTALL)).split("$ ")[1:]:
            line, _, expected = step.partition("\n")
            if line == "pabal cluster up":
                done = run(f"{line} --port 0")  # The default port may be in use.
                port = done.strip().rpartition(":")[2]
                monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", f"127.0.0.1:{port}")
                for name, script in re.findall(SCRIPT, PAGE, re.DOTALL):
                    (place / name).write_text(script.replace(":9092", f":{port}"), encoding="utf-8")
            else:
                assert port, "the command would reach whatever has the default port"
                done = run(line)
            assert done.replace(f":{port}", ":9092") == expected, line
    finally:
        for name in clusters():
            BackgroundCluster.load(name).stop(30)
    assert port


def run(line: str) -> str:
    done = subprocess.run(line.split(), capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout
