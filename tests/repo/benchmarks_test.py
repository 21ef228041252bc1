"""The benchmarks run against this broker and write their page. No speed is asserted."""

from __future__ import annotations

import json
import os
import re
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


def test_the_summary_is_measured_and_a_single_row_leaves_it_alone(tmp_path: Path) -> None:
    options = ("summary", "--no-kafka", "--runs", "1", "--records", "500", "--output", tmp_path)
    cells = ("--cell=Python producer", "--cell=Python consumer", "--cell=librdkafka producer")
    run_benchmarks(*options, *cells, "--resume")
    page = (tmp_path / "summary.md").read_text(encoding="utf-8")
    assert "| Python consumer | confluent-kafka |" in page
    assert "| librdkafka producer |" in page
    assert "(summary.svg)" in page

    saved = (tmp_path / "summary.json").read_bytes()
    run_benchmarks(*options, "--cell", "Python producer")
    assert (tmp_path / "summary.json").read_bytes() == saved


@pytest.mark.parametrize("interface", ["Python", "asyncio", "shell"])
def test_the_calls_are_measured_and_replace_only_their_section(tmp_path: Path, interface) -> None:
    page = Path(shutil.copy(ROOT / "docs/reference/performance.md", tmp_path))
    before = page.read_text(encoding="utf-8")
    options = ("--no-kafka", "--runs=1", "--records=7", "--output", tmp_path, "--page", page)
    run_benchmarks("summary", f"--cell={interface}, small", "--seconds=0.001", "--resume", *options)

    start, calls, end = re.split("## Calls|## Where pabal is not ahead", page.read_text("utf-8"))
    assert before.startswith(start)
    assert before.endswith(end)
    rows = [line.split(" | ") for line in calls.splitlines() if f" | {interface} | " in line]
    assert rows
    for _, _, peer, size, *_ in rows:
        assert size == ("" if peer == "kcat" and not shutil.which("kcat") else "7")

    draw_page("--output", tmp_path, "--page", page)
    assert page.read_text(encoding="utf-8").count("## Calls") == 1


@pytest.mark.exhaustive
def test_the_rows_of_large_state_and_of_frames_compute_the_right_results(tmp_path: Path) -> None:
    options = ("--no-kafka", "--runs", "1", "--records", "500", "--output", tmp_path, "--resume")
    cells = ("--cell", "large state", "--cell", "frame", "--baseline-python", sys.executable)
    run_benchmarks("summary", *options, *cells)
    page = (tmp_path / "summary.md").read_text(encoding="utf-8")
    assert page.count("| Streams, large state, ") == 3
    assert "| frame of JSON, latest | confluent-kafka |" in page
    assert f"| frame of JSON, latest, other release | pabal {pabal.__version__} |" in page


def test_the_summary_names_shortfalls_and_a_cold_kafka(tmp_path: Path) -> None:
    def runs(*rates: float, cost: float, compiling: float = 0) -> list[dict[str, float]]:
        return [
            {"rate": rate, "cost": cost, "cpu_seconds": 1, "compiler_seconds": compiling}
            for rate in rates
        ]

    kafka = runs(100, 100, 100, cost=4, compiling=0.01)
    rows = {
        "Java producer": {"pabal": runs(90, 120, 130, cost=1), "Kafka": kafka},
        "Java consumer": {"pabal": runs(50, 60, 70, cost=1), "Kafka": kafka},
        "3 replicas, full speed": {
            "pabal": runs(200, 300, 400, cost=1),
            "Kafka": runs(100, 100, 100, cost=10, compiling=0.2),
        },
    }
    (tmp_path / "docs").mkdir()
    (tmp_path / "summary.json").write_text(json.dumps({"conditions": "a test", "rows": rows}))
    draw_page("--output", tmp_path, "--page", tmp_path / "docs" / "speed.md")
    page = " ".join((tmp_path / "docs" / "speed.md").read_text(encoding="utf-8").split())
    assert "*Java producer*, beside Kafka: inconclusive in throughput (1.20)." in page
    assert "*Java consumer*, beside Kafka: behind in throughput (0.60)." in page
    assert "*3 replicas, full speed*" not in page
    assert "**0.25 times the processor time** of a warm Kafka's" in page
    assert "**3.00** (2.00 - 4.00) | 1 | **0.10** (0.10 - 0.10) | 20.0% † |" in page
    assert "In the row with †, the compiler did not get below 5%" in page
    assert sorted(path.name for path in (tmp_path / "docs").iterdir()) == ["speed.md", "speed.svg"]


def test_the_summary_compares_each_percentile_of_the_latency(tmp_path: Path) -> None:
    def runs(*tails: float, p50: float, compiling: float = 0) -> list[dict[str, float]]:
        same = {"cost": p50, "cpu_seconds": 1, "compiler_seconds": compiling, "p50": p50}
        return [{**same, "p99": tail, "p999": 10 * p50} for tail in tails]

    rows = {
        "Java producer": {"pabal": [{"rate": 2, "cost": 1}], "Kafka": [{"rate": 1, "cost": 2}]},
        "1 replica, 1,000 records/s": {
            "pabal": runs(2, 3, 4, p50=1),
            "Kafka": runs(8, 6, 5, p50=2),
        },
        "3 replicas, 1,000 records/s": {
            "pabal": runs(9, 9, 9, p50=2),
            "Kafka": runs(6, 6, 6, p50=2, compiling=0.2),
        },
    }
    (tmp_path / "summary.json").write_text(json.dumps({"conditions": "a test", "rows": rows}))
    draw_page("--output", tmp_path, "--page", tmp_path / "speed.md")
    page = " ".join((tmp_path / "speed.md").read_text(encoding="utf-8").split())
    latency = page[page.index("## Latency") : page.index("## Clients")]
    assert "records/s | 1 | **0.50** (0.50 - 0.50) | 3 | **0.50** (0.25 - 0.80) | 10 |" in latency
    assert "| 20 | **1.00** (1.00 - 1.00) | 20.0% † |" in latency
    assert "Java producer |" not in latency
    assert "**0.50 times the p99 latency**" in page
    assert "inconclusive in p50 (1.00), behind in p99 (1.50), inconclusive in p99.9 (1.00)." in page
    assert "*1 replica, 1,000 records/s*" not in page


@pytest.mark.exhaustive
@pytest.mark.usefixtures("kafka")
def test_the_java_client_measures_the_latency_of_the_summary(tmp_path: Path) -> None:
    options = ("--no-kafka", "--runs", "1", "--records", "200", "--output", tmp_path)
    run_benchmarks("summary", "--cell", "3 replicas, 1,000", "--resume", *options)
    saved = json.loads((tmp_path / "summary.json").read_text(encoding="utf-8"))
    (run,) = saved["rows"]["3 replicas, 1,000 records/s"]["pabal"]
    assert 0 < run["p50"] <= run["p99"] <= run["p999"]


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


def test_the_summary_has_a_table_for_quiet_partitions(tmp_path: Path) -> None:
    sides = {"pabal": [{"cost": 300, "p50": 1}], "Kafka": [{"cost": 1500, "p50": 2}]}
    saved = {"conditions": "a test", "rows": {"quiet partitions, Java": sides}}
    (tmp_path / "summary.json").write_text(json.dumps(saved))
    draw_page("--output", tmp_path, "--page", tmp_path / "speed.md")
    page = (tmp_path / "speed.md").read_text(encoding="utf-8")
    assert page.count("| quiet partitions, Java |") == 1
    assert "Java | 300 | **0.20** (0.20 - 0.20) | 1 | **0.50** (0.50 - 0.50) |" in page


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
