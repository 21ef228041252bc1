"""The examples and tables of docs/guides/streams-running.md."""

from __future__ import annotations

import re
from pathlib import Path

import pabal
from pabal._http.settings import HttpSettings
from pabal.settings import ClientSettings
from pabal.streams.settings import STREAMS, StreamsSettings
from python.streams.live import Topics
from python.streams.live_programs import entries, windowed
from support.manual import read_page, run_page


def test_the_program_and_the_commands_run(cluster: pabal.Cluster, tmp_path: Path) -> None:
    page = read_page("guides/streams-running")
    printed = run_page(page, tmp_path, PABAL_BOOTSTRAP_SERVER=cluster.bootstrap_servers)
    assert printed.endswith(f"would remove the folder {tmp_path / 'state' / 'shop'}\n")


def test_all_settings_are_listed() -> None:
    assert "streams-settings.md" in read_page("guides/streams-running")
    listed = re.findall(r"^ *(\w+) : ", str(StreamsSettings.__doc__), re.MULTILINE)
    inherited = ClientSettings.__annotations__ | HttpSettings.__annotations__
    assert set(listed) == STREAMS.keys() - inherited.keys()


def test_all_metrics_are_listed(topics: Topics) -> None:
    topics.send("entries", [*entries(0, 1), "no JSON"])
    with windowed(idle=1).start(topics.servers) as running:
        running.wait_until_caught_up()
        section = read_page("reference/metrics").partition("\n## Stream programs\n")[2]
        listed = re.findall(r"`(\w+_streams_\w+)`", section)
        assert set(re.findall(r"# TYPE (\w+)", running.metrics())) == set(listed)
