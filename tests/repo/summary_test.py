"""The summary measures its rows, and its pages show the published figures. No speed is asserted."""

import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal

ROOT = Path(__file__).parents[2]

if sys.platform != "linux":
    pytest.skip("the benchmarks pin processes to cores", allow_module_level=True)

with pytest.MonkeyPatch.context() as patch:
    patch.syspath_prepend(ROOT)
    from benchmarks.summary import results
    from benchmarks.summary.calls import CALLS
    from benchmarks.summary.publishing import LONG_PAGE, PUBLISHED, SHORT_PAGE, publish
    from benchmarks.summary.rows import MEASURED, ROWS
    from benchmarks.summary.turns import Run

WRITTEN = (PUBLISHED, SHORT_PAGE, LONG_PAGE, "README.md")


def summary(folder: Path, *arguments: str) -> str:
    command = [sys.executable, "-m", "benchmarks", "summary", "--output", folder, *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def trial(folder: Path, count: int, *cells: str) -> str:
    options = ("--no-kafka", "--runs=1", f"--records={count}", "--seconds=0.001")
    return summary(folder, *options, *(one if one[0] == "-" else f"--cell={one}" for one in cells))


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    for name in WRITTEN:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    return tmp_path


def published(checkout: Path, rows: dict[str, dict[str, list[Run]]]) -> Iterator[str]:
    """Publishes these runs of pabal 9.9, and yields both pages and the README as single lines."""
    measured = [results.reduced(name, runs, 1, "9.9", "a test") for name, runs in rows.items()]
    results.save(checkout / MEASURED, measured)
    publish(checkout, checkout)
    for name in WRITTEN[1:]:
        yield " ".join((checkout / name).read_text(encoding="utf-8").split())


def runs(*rates: float, cost: float = 1, compiling: float = 0) -> list[Run]:
    return [Run(rate, cost, cpu_seconds=1, compiler_seconds=compiling) for rate in rates]


def test_the_pages_are_those_of_the_published_figures(checkout: Path) -> None:
    publish(checkout, checkout)
    stale = [one for one in WRITTEN if (checkout / one).read_bytes() != (ROOT / one).read_bytes()]
    assert stale == [], "edit the templates, and run `python -m benchmarks publish`"


def test_the_links_of_the_long_page_lead_to_files() -> None:
    page = ROOT / LONG_PAGE
    targets = re.findall(r"\]\(([\w./-]+)", page.read_text(encoding="utf-8"))
    assert targets
    assert [target for target in targets if not (page.parent / target).exists()] == []


def test_a_new_row_names_its_version_and_leaves_the_others_alone(checkout: Path) -> None:
    before = results.load(checkout / PUBLISHED)
    own = [Run(rate, 1, controls={"disk alone": (rate, 400_000)}) for rate in (5e4, 6e4, 7e4)]
    sides = {"pabal": own, "Kafka": runs(1e5, 1e5, 1e5, cost=2)}
    short, long, readme = published(checkout, {"warm Java producer": sides})

    assert "| one warm Java producer (pabal 9.9) | 60,000 | **0.60** ▼ | **0.50** |" in short
    assert "| warm Java producer (pabal 9.9) | 60 | **0.60** ▼ (0.50 - 0.70) |" in long
    assert "| warm Java producer (pabal 9.9) | 400 | **0.15** (0.12 - 0.17) |" in long
    for text in short, readme:
        assert "warm Java producer it has **0.60 times** Kafka's throughput (pabal 9.9)." in text
    after = results.load(checkout / PUBLISHED)
    assert after == before | {"warm Java producer": after["warm Java producer"]}


def test_rows_of_another_machine_are_named(checkout: Path) -> None:
    sides = {"pabal": runs(1, 2, 3), "Kafka": runs(1, 2, 3)}
    rows = dict.fromkeys(("Java producer", "Java producer, lz4"), sides)
    short, long, _ = published(checkout, rows)
    assert "These rows were measured on a test: *Java producer*; *Java producer, lz4*." in long
    assert "unless [the method](../../benchmarks/SUMMARY.md#method) says otherwise." in short


def test_only_a_clear_loss_is_listed_as_behind(checkout: Path) -> None:
    (checkout / PUBLISHED).unlink()
    kafka = runs(100, 100, 100, cost=4)
    rates = {"lz4": (90, 120, 130), "TLS": (50, 60, 70), "small batches": (95, 96, 97)}
    rows = {f"Java producer, {one}": {"pabal": runs(*rates[one]), "Kafka": kafka} for one in rates}
    short, long, _ = published(checkout, rows)

    assert re.findall(r"\| Java producer, .*? \| .*? \| .*? \|", short) == [
        "| Java producer, TLS | Kafka | throughput 0.60 |"
    ]
    assert "**1.20** ≈ (0.90 - 1.30)" in long
    assert "**0.96** ≈ (0.95 - 0.97)" in long
    assert "The figures are those of pabal 9.9. They were measured on a test." in short


def test_a_cold_kafka_is_marked_and_makes_no_headline(checkout: Path) -> None:
    sides = {"pabal": runs(200, 300, 400), "Kafka": runs(100, 100, 100, cost=10, compiling=0.2)}
    short, long, readme = published(checkout, {"3 replicas, full speed": sides})
    assert "| three replicas (the JVM was not warm) | 300 | **3.00** | **0.10** |" in short
    assert "**3.00** (2.00 - 4.00) | 1 | **0.10** (0.10 - 0.10) | 20.0% † |" in long
    assert "With three replicas, pabal has" not in readme


def test_each_percentile_of_the_latency_is_compared(checkout: Path) -> None:
    own = [Run(cost=1, p50=3, p99=tail, p999=10) for tail in (2, 3, 4)]
    kafka = [Run(cost=1, p50=2, p99=tail, p999=10) for tail in (8, 6, 5)]
    rows = {"1 replica, 1,000 records/s": {"pabal": own, "Kafka": kafka}}
    short, long, _ = published(checkout, rows)
    assert "| 3 | **1.50** ▼ (1.50 - 1.50) | 3 | **0.50** (0.25 - 0.80) | 10 | **1.00** ≈" in long
    assert "| 1 replica, 1,000 records/s (pabal 9.9) | Kafka | p50 1.50 |" in short


def test_a_whole_measurement_is_saved_and_a_trial_is_not(tmp_path: Path) -> None:
    name = "objects: read of three records, by the clock"
    summary(tmp_path, "--no-kafka", f"--cell=^{name}$")
    (result,) = results.load(tmp_path / MEASURED).values()
    assert (result.name, result.version, result.count) == (name, pabal.__version__, 50)
    assert summary(tmp_path, "--no-kafka", f"--cell={name}", "--resume") == ""

    cells = ("Python producer", "Python consumer", "librdkafka producer$", name)
    printed = trial(tmp_path, 500, *cells)
    assert "Python consumer, beside confluent-kafka: throughput " in printed
    assert printed.count("not saved, because --records has changed its size") == len(cells)
    assert results.load(tmp_path / MEASURED) == {name: result}


@pytest.mark.parametrize(
    "interface",
    ["asyncio", *(pytest.param(one, marks=pytest.mark.exhaustive) for one in ("Python", "shell"))],
)
def test_the_calls_are_measured(tmp_path: Path, interface: str) -> None:
    printed = trial(tmp_path, 7, f"{interface}, small")
    for call in (call for call in CALLS if call.interface == interface):
        name = call.row("small")
        if not ROWS[name].program or shutil.which(ROWS[name].program):
            assert f"{name}{f', beside {call.peer}' * bool(call.peer)}: time " in printed


@pytest.mark.slow
def test_a_start_and_a_failover_are_measured(tmp_path: Path) -> None:
    printed = trial(tmp_path, 1, "start of a broker", "failover")
    assert re.search(r"start of a broker: time [\d.,]+, memory \d", printed)
    assert len(re.findall(r"failover of [\w ]+: time \d", printed)) == 2


@pytest.mark.exhaustive
def test_the_rows_of_large_state_and_of_frames_compute_the_right_results(tmp_path: Path) -> None:
    printed = trial(tmp_path, 500, "large state", "frame", f"--baseline-python={sys.executable}")
    assert printed.count("Streams, large state, ") == 3
    assert "frame of JSON, latest, beside confluent-kafka" in printed
    assert f"frame of JSON, latest, other release, beside pabal {pabal.__version__}" in printed


@pytest.mark.exhaustive
@pytest.mark.usefixtures("kafka")
def test_the_java_clients_are_measured(tmp_path: Path) -> None:
    printed = trial(tmp_path, 200, "3 replicas, 1,000", "4 warm Java producers, keys", "commits")
    assert re.search(r"records/s: processor time .*, p50 .*, p99 .*, p99\.9 \d", printed)
    assert re.search(r"producers, keys: throughput .*, disk alone \d", printed)
    assert re.search(r"commits under the warm producer: p99 .*, median \d", printed)
