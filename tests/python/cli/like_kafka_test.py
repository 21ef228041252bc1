"""``--like-kafka`` takes a release, and leaves any other word to the command."""

import sys
from pathlib import Path

import pytest

from pabal._cli.background import BackgroundCluster, clusters
from pabal._cli.cli import main

RELEASE = ["config", "get", "broker", "0", "pabal.like.kafka"]


@pytest.mark.parametrize("option", ["--like-kafka 3.7", "--like-kafka=3.7 --"])
def test_run_imitates_a_release(option: str, capfd: pytest.CaptureFixture[str]) -> None:
    assert main(["run", *option.split(), sys.executable, "-m", "pabal", *RELEASE]) == 0
    assert capfd.readouterr().out == "3.7\n"


@pytest.mark.parametrize("flag", ["--like-kafka", "--li"])
def test_the_command_keeps_its_words(flag: str, capfd: pytest.CaptureFixture[str]) -> None:
    assert main(["run", flag, "echo", "--like-kafka", "-x", "3.7"]) == 0
    assert capfd.readouterr().out == "--like-kafka -x 3.7\n"


def test_a_wrong_release_is_refused(capfd: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["run", "--like-kafka", "3.7.1", "true"])
    assert "--like-kafka: must be a minor release, got '3.7.1'" in capfd.readouterr().err


def test_a_stopped_cluster_can_change_its_release(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def release_after(line: str) -> str:
        assert main(line.split()) == 0
        address = BackgroundCluster.load("old").brokers[0].address
        capsys.readouterr()
        assert main([*RELEASE, "-b", address]) == 0
        return capsys.readouterr().out.strip()

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    try:
        assert release_after("cluster up --port 0 --like-kafka 3.3 old") == "3.3"
        assert release_after("cluster up --like-kafka old") == "3.3"
        assert main(["cluster", "up", "old", "--like-kafka=3.9"]) == 1
        assert "running with other settings" in capsys.readouterr().err
        assert main(["cluster", "down", "old"]) == 0
        assert release_after("cluster up old --like-kafka=3.9") == "3.9"
    finally:
        for name in clusters():
            BackgroundCluster.load(name).stop(30)
