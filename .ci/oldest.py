"""Runs the tests of each extra on the lowest versions that pyproject.toml allows.

These versions are installed into a folder that comes first on the import path. pabal itself and
the tools of the tests are those of this environment, so nothing is compiled.
"""

import argparse
import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
requirements = runpy.run_path(str(ROOT / "cmake" / "extras.py"))["requirements"]

# `make check-pytest` covers the first. Only pabal's developers install the others.
OTHER_EXTRAS = ("pytest", "cross", "dist", "docs", "lint", "test", "test-short", "wheel")
TABLES = [
    f"python/tables/{name}_test.py"
    for name in (
        *("columns", "conversions", "csv_blocks", "exporting", "files", "formats", "new_records"),
        *("polars_filter", "queries", "records", "round_trip", "selection", "writing"),
    )
]
LAKES = ["python/connect/sinks/lakes_test.py", "python/connect/sinks/lake_values_test.py"]
# For each extra that users install: the tests that use its libraries, below tests/.
TESTS = {
    "avro": [
        "python/registry/schemas",
        "python/rows/avro_plan_test.py",
        "python/tables/formats_test.py",
        "python/connect/converters_test.py",
    ],
    "delta": LAKES,
    "demo": ["python/explore/explore_test.py"],  # The Makefile also runs `pabal demo`.
    # Not an extra: what every installation has.
    "dependencies": ["python/base", "python/host", "python/cli", "python/http"],
    "duckdb": ["python/connect/sinks/tables_test.py"],
    "files": [*LAKES, "python/connect/sinks/files_test.py", "python/admin/backups/bucket_test.py"],
    "frames": [
        *TABLES,
        "python/rows",
        "python/client/arrow_columns_test.py",
        "python/client/arrow_streams_test.py",
        "python/client/record_tables_test.py",
        "python/partitioning/key_encoding_test.py",
        "python/registry/schemas/frame_serializers_test.py",
        "python/streams/arrow_test.py",
        "python/streams/frames_test.py",
        "repo/manual_test.py::test_the_examples_run[guides/tables]",
    ],
    "http": ["python/connect/sinks/http_test.py"],
    "iceberg": LAKES,
    "jsonschema": ["python/registry/schemas", "python/registry/server/json_schema_test.py"],
    "mysql": [
        "python/connect/mysql_binlog_test.py",
        "python/connect/mysql_source_test.py",
        "python/connect/sinks/tables_test.py",
    ],
    "notebook": [
        "python/cli/lab_test.py",
        "repo/notebooks_test.py::test_each_cell_runs_twice[01-first-cluster]",
        "repo/notebooks_test.py::test_a_long_notebook_runs[02-partitioning]",
    ],
    "opentelemetry": ["python/client/running/tracing_test.py"],
    "plot": [
        "python/cluster/timeline_test.py",
        "python/explore/explore_test.py",
        "python/explore/fonts_test.py",
        "python/explore/topic_picture_test.py",
    ],
    "postgres": ["python/connect/postgres_source_test.py", "python/connect/sinks/tables_test.py"],
    "protobuf": ["python/registry/schemas", "python/tables/formats_test.py"],
    "registry": [
        "python/registry/server/json_schema_test.py",
        "python/registry/server/protobuf_test.py",
    ],
    # Not an extra: the requirements of the build. Only compiling would test pybind11.
    "requires": ["repo/oldest_test.py"],
    "widgets": [
        "python/console/notebook_test.py",
        "python/explore/advice_test.py",
        "python/explore/sketch_test.py",
    ],
}


def lowest_versions() -> list[str]:
    """Returns a requirement for exactly the lowest version of each library."""
    text = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    pins = {line.replace(">=", "==") for extra in TESTS for line in requirements(text, extra)}
    # The tests of traces use the SDK, which works only with the API of the same version.
    pins |= {pin.replace("-api", "-sdk") for pin in pins if pin.startswith("opentelemetry-api")}
    return sorted(pins)


def install(pins: list[str], folder: Path) -> None:
    """Fills the folder, unless it has these versions already."""
    listing, text = folder / "requirements.txt", "\n".join(pins)
    if listing.exists() and listing.read_text(encoding="utf-8") == text:
        return
    shutil.rmtree(folder, ignore_errors=True)
    options = ["--quiet", "--no-compile", "--no-warn-conflicts", "--target", str(folder)]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, *pins], check=True)
    listing.write_text(text, encoding="utf-8")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--extra", action="append", choices=TESTS, help="run only its tests")
    parser.add_argument("pytest", nargs="+", help="the command that runs pytest")
    options = parser.parse_args()
    folder, pins = ROOT / "build" / "oldest" / "packages", lowest_versions()
    print("Testing with", *pins, flush=True)
    install(pins, folder)
    tests = sorted({f"tests/{test}" for extra in options.extra or TESTS for test in TESTS[extra]})
    # Old libraries use deprecated functions of their own, newer dependencies.
    command = [*options.pytest, "-W", "ignore::DeprecationWarning", *tests]
    variables = {**os.environ, "PYTHONPATH": str(folder)}
    return subprocess.run(command, cwd=ROOT, env=variables, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
