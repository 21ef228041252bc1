"""The benchmarks run against this broker and write their page. No speed is asserted."""

from __future__ import annotations

import json
import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import pabal

ROOT = Path(__file__).parents[2]

if sys.platform != "linux":
    pytest.skip("the benchmarks pin processes to cores", allow_module_level=True)


def run_benchmarks(*arguments: str | Path) -> None:
    command = [sys.executable, "-m", "benchmarks", *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def draw_page(*arguments: str | Path) -> None:
    """Runs ``benchmarks page`` in this process: a new one would spend its time on imports."""
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT)
        patch.setattr(sys, "argv", ["benchmarks", "page", *map(str, arguments)])
        runpy.run_module("benchmarks", run_name="__main__")


def page_of(section: str, results: object, folder: Path) -> str:
    """Draws the page from given results."""
    saved = {"conditions": "a test", "seconds": 1, "results": results}
    (folder / "out").mkdir()
    (folder / "out" / f"{section}.json").write_text(json.dumps(saved), encoding="utf-8")
    draw_page("--output", folder / "out")
    return (folder / "out.md").read_text(encoding="utf-8")


@pytest.mark.exhaustive
def test_the_page_is_measured_and_can_be_drawn_again(tmp_path: Path) -> None:
    """The raw client fails at any error code for its produce, fetch and commit requests."""
    folder, page = tmp_path / "figures", tmp_path / "figures.md"
    run_benchmarks(
        *("matrix", "soak", "--short", "--no-kafka", "--cell", "ten groups"),
        *("--seconds", "0.05", "--soak-minutes", "0.005", "--output", folder),
    )
    measured = page.read_text(encoding="utf-8")
    assert "| ten groups |" in measured
    assert "(figures/soak.svg)" in measured
    assert "resident MB" in (folder / "soak.svg").read_text(encoding="utf-8")

    page.unlink()
    run_benchmarks("page", "--output", folder)
    assert page.read_text(encoding="utf-8") == measured


@pytest.mark.exhaustive
def test_a_resumed_matrix_keeps_its_cells_and_adds_the_others(tmp_path: Path) -> None:
    def cells_after(*arguments: str) -> dict[str, object]:
        run_benchmarks("matrix", "--short", "--no-kafka", "--output", tmp_path / "out", *arguments)
        saved = json.loads((tmp_path / "out" / "matrix.json").read_text(encoding="utf-8"))
        return dict(saved["results"]["cells"])

    first = cells_after("--cell", "base", "--seconds", "0.05")
    both = cells_after("--cell", "base", "--cell", "lz4", "--resume")
    assert list(both) == ["base", "lz4"]
    assert both["base"] == first["base"]


@pytest.mark.exhaustive
def test_the_figures_on_stored_state_are_part_of_the_page(tmp_path: Path) -> None:
    options = ("--no-kafka", "--runs", "1", "--records", "200", "--output", tmp_path / "figures")
    run_benchmarks("offsets", "large_image", *options)
    page = (tmp_path / "figures.md").read_text(encoding="utf-8")
    assert "## 200 offsets in 2 groups" in page
    assert "| move of a broker's coordinators, ms |" in page
    assert "| 200 partitions: start after a clean stop, s |" in page


@pytest.mark.exhaustive
def test_the_work_for_a_small_request_is_counted_and_bounded(tmp_path: Path) -> None:
    run_benchmarks("request_cost", "--no-kafka", "--cell=50 conn", "--output", tmp_path / "out")
    saved = json.loads((tmp_path / "out" / "request_cost.json").read_text(encoding="utf-8"))
    counts = saved["results"]["counts"]["Produce, 50 connections"]
    assert counts["the raw server"]["allocations"] < 1 < counts["pabal"]["allocations"] < 10
    assert counts["pabal"]["messages between shards"] < 0.1


@pytest.mark.exhaustive
@pytest.mark.skipif(not shutil.which("valgrind"), reason="needs valgrind")
def test_two_counts_of_instructions_agree(tmp_path: Path) -> None:
    server = Path(pabal.__file__).with_name("bin") / "pabal-server"
    options = ("--no-kafka", "--runs=2", "--baseline", server, "--output", tmp_path / "out")
    run_benchmarks("request_cost", "--cell=Fetch of two", *options)
    saved = json.loads((tmp_path / "out" / "request_cost.json").read_text(encoding="utf-8"))
    (counts,) = saved["results"]["instructions"].values()
    assert counts["pabal"] == pytest.approx(counts["baseline"], rel=0.01)
    assert counts["pabal"] > 1000


def page_of_shards(folder: Path, *cells: str) -> str:
    if len(os.sched_getaffinity(0)) < 2:
        pytest.skip("two shards need two cores")
    options = ("--no-kafka", "--runs", "1", "--seconds", "0.05", "--output", folder / "figures")
    run_benchmarks("shards", *(f"--cell={cell}" for cell in cells), *options)
    return (folder / "figures.md").read_text(encoding="utf-8")


@pytest.mark.exhaustive
def test_one_and_two_shards_are_measured_beside_a_neighbour(tmp_path: Path) -> None:
    assert "(figures/neighbour.svg)" in page_of_shards(tmp_path, "neighbour")


@pytest.mark.exhaustive
def test_two_shards_are_compared_with_one(tmp_path: Path) -> None:
    row = "100 B, one partition per connection"
    page = page_of_shards(tmp_path, row, "neighbour")
    assert f"| {row} | 1 shard |" in page
    assert "| 2 separate brokers |" in page
    assert "(figures/neighbour.svg)" in page


def test_the_stream_jobs_with_many_keys_write_the_expected_results() -> None:
    options = ("--no-kafka", "--runs", "1", "--keys", "100", "--records", "300")
    run_benchmarks("streams", "--cell", "keys", *options)


@pytest.mark.exhaustive
def test_the_table_of_the_stream_jobs_is_measured() -> None:
    run_benchmarks("streams", "--short", "--no-kafka", "--records", "2000")


@pytest.mark.exhaustive
def test_damage_is_measured() -> None:
    run_benchmarks("damage", "--runs", "1", "--records", "10", "--seconds", "0.05")


@pytest.mark.exhaustive
def test_a_follower_is_measured_beside_readers_of_a_slow_disk() -> None:
    run_benchmarks("slow_disk", "--runs", "1", "--no-kafka")


@pytest.mark.exhaustive
def test_backups_are_measured() -> None:
    run_benchmarks("backups", "--runs", "1", "--records", "100")


def test_a_link_copies_its_backlogs_and_fails_over() -> None:
    run_benchmarks("links", "--no-kafka", "--runs", "1", "--records", "200", "--seconds", "0.02")


def test_the_jobs_of_queues_are_acknowledged_handed_over_and_shared() -> None:
    run_benchmarks("queues", "--no-kafka", "--short", "--records", "1000", "--seconds", "0.002")


def test_the_good_jobs_of_a_queue_are_measured_beside_failing_ones() -> None:
    run_benchmarks("failing_jobs", "--runs", "1", "--records", "1000")


@pytest.mark.exhaustive
def test_the_ways_to_read_a_part_of_a_topic_are_measured() -> None:
    run_benchmarks("reading", "--runs", "1", "--records", "1000")


def test_a_cell_of_the_quiet_partitions_is_measured() -> None:
    run_benchmarks("quiet", "--no-kafka", "--runs=1", "--records=20", "--cell=pabal, 12 partitions")


@pytest.mark.exhaustive
@pytest.mark.slow
@pytest.mark.usefixtures("kafka")
def test_each_client_receives_all_records_beside_quiet_partitions() -> None:
    cells = ("--cell=12 partitions", "--cell=pabal, 10 idle members")
    run_benchmarks("quiet", "--no-kafka", "--runs=1", "--records=20", *cells)


def test_the_search_for_cliffs_runs_with_both_clients() -> None:
    cell = "acks=1 enable.idempotence=false, 1 replica"
    run_benchmarks("cliffs", "--no-kafka", "--runs", "2", "--records", "200", "--cell", cell)


def test_heartbeats_and_commits_are_measured() -> None:
    run_benchmarks("coordinators", "--runs", "1", "--records", "200")


def test_the_brokers_accept_every_request_of_the_churn(tmp_path: Path) -> None:
    folder = tmp_path / "figures"
    run_benchmarks("soak", "--no-kafka", "--cell", "churn", "--records", "60", "--output", folder)
    assert "\n| 60 | " in (tmp_path / "figures.md").read_text(encoding="utf-8")


def test_the_soak_marks_figures_that_rise_or_are_behind_kafka(tmp_path: Path) -> None:
    def intervals(*tails: float) -> list[dict[str, float]]:
        same = dict.fromkeys(("memory", "disk", "p50", "p99", "server_cores", "requests"), 1.0)
        same["stolen_cores"] = 0
        return [{**same, "minute": minute, "p99.9": tail} for minute, tail in enumerate(tails)]

    results = {"pabal": intervals(9, 1, 9, 6), "Kafka": intervals(2, 2, 2, 2)}
    page = page_of("soak", results, tmp_path)
    assert "▼ pabal is behind in p99.9 ms in the last quarter, 3 times Kafka's." in page
    assert "▼ pabal is not flat in p99.9 ms, 6 times the second quarter's. The host" in page
    assert "| highest interval | 1 | 1 | 9 |" in page


def test_a_missed_latency_aim_names_the_time_that_the_host_took(tmp_path: Path) -> None:
    run = dict.fromkeys(("alone", "p50", "p99", "p99.9", "produced_mb", "stolen_cores"), 0.25)
    neighbour = {"1 shard": [run], "2 shards": [{**run, "p99": 7}]}
    page = page_of("shards", {"scaling": {}, "neighbour": neighbour}, tmp_path)
    assert "▼ With 2 shards, the host of the machine took 0.25 cores" in page
    assert "▼ With 1 shard" not in page
