"""The examples and tables of docs/guides/streams-running.md."""

from __future__ import annotations

import os
import re
import subprocess
import sysconfig
from pathlib import Path

import pabal
from pabal.http.settings import HttpSettings
from pabal.settings import ClientSettings
from pabal.streams.settings import STREAMS, StreamsSettings
from streams.live import Topics
from streams.live_programs import entries, windowed

PAGE = (Path(__file__).parents[2] / "docs/guides/streams-running.md").read_text(encoding="utf-8")


def test_the_program_and_the_commands_run(cluster: pabal.Cluster, tmp_path: Path) -> None:
    (program,) = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)
    (tmp_path / "shop.py").write_text(program, encoding="utf-8")
    variables = {
        "PATH": f"{sysconfig.get_path('scripts')}{os.pathsep}{os.environ['PATH']}",
        "PABAL_BOOTSTRAP_SERVER": cluster.bootstrap_servers,
    }
    lines = "\n".join(re.findall(r"^\$ (.*)", PAGE, re.MULTILINE))
    printed = subprocess.check_output(
        ["bash", "-ec", lines], cwd=tmp_path, env=os.environ | variables, text=True, timeout=120
    )
    assert printed.endswith(f"would remove the folder {tmp_path / 'state' / 'shop'}\n")


def test_all_settings_are_listed() -> None:
    assert "[`StreamsSettings`]" in PAGE
    listed = re.findall(r"^ *(\w+) : ", str(StreamsSettings.__doc__), re.MULTILINE)
    inherited = ClientSettings.__annotations__ | HttpSettings.__annotations__
    assert set(listed) == STREAMS.keys() - inherited.keys()


def test_all_metrics_are_listed(topics: Topics) -> None:
    topics.send("entries", [*entries(0, 1), "no JSON"])
    with windowed(idle=1).start(topics.servers) as running:
        running.wait_until_caught_up()
        listed = re.findall(r"`(\w+_streams_\w+)`", PAGE.partition("\n## Metrics\n")[2])
        assert set(re.findall(r"# TYPE (\w+)", running.metrics())) == set(listed)
