"""Runs the examples of the README and of the docstrings."""

from __future__ import annotations

import contextlib
import doctest
import importlib
import os
import pkgutil
import re
import subprocess
import sys
from itertools import chain
from pathlib import Path
from typing import get_origin

import pytest

import pabal

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text(encoding="utf-8")
MODULES = ["pabal"] + [
    module.name
    for module in pkgutil.walk_packages(pabal.__path__, "pabal.")
    if module.name not in ("pabal._core", "pabal.__main__")
]


def part_of(module: str) -> str:
    """The subpackage or top-level module."""
    return ".".join(module.split(".")[:2])


@pytest.mark.parametrize("part", sorted(set(map(part_of, MODULES))))
def test_docstring_examples_run(part: str) -> None:
    # The docstring of `pabal` says how these are made.
    at_hand = re.compile(r"\b(cluster|admin|producer)\.")
    modules = [importlib.import_module(name) for name in MODULES if part_of(name) == part]
    runner = doctest.DocTestRunner(optionflags=doctest.ELLIPSIS)
    for example in chain.from_iterable(map(doctest.DocTestFinder().find, modules)):
        code = "".join(line.source for line in example.examples)
        if not at_hand.search(code) or re.search(r"\bas cluster\b|\bcluster = ", code):
            runner.run(example)
            continue
        is_secured = re.search(r"\.Admin\.\w+_(acl|user|quota|token)s?$", example.name)
        security = pabal.Security(users=["alice"]) if is_secured else None
        with (
            pabal.Cluster(security=security) as cluster,
            cluster.admin() as admin,
            cluster.producer() as producer,
        ):
            example.globs.update(cluster=cluster, admin=admin, producer=producer)
            runner.run(example)
    assert runner.summarize(verbose=False).failed == 0


def test_every_public_name_is_documented() -> None:
    modules = list(map(importlib.import_module, MODULES))
    assert [module.__name__ for module in modules if not module.__doc__] == []
    undocumented = [
        f"{module.__name__}.{public}"
        for module in modules
        for public in getattr(module, "__all__", ())
        if callable(getattr(module, public)) and not getattr(module, public).__doc__
        if get_origin(getattr(module, public)) is None  # A type alias cannot have a docstring.
    ]
    assert undocumented == []


EXAMPLES = re.findall(r"```python\n(.*?)```", README, re.DOTALL)


@pytest.mark.parametrize("example", [each for each in EXAMPLES if "def test_" not in each])
def test_examples_run(example: str, tmp_path: Path) -> None:
    command = [sys.executable, "-W", "error", "-c", example]
    subprocess.run(command, cwd=tmp_path, check=True, timeout=120)


def test_the_first_example_prints_what_the_readme_shows(capsys: pytest.CaptureFixture[str]) -> None:
    def without_times(table: str) -> str:
        return re.sub(r"\S+ \S+Z", "", table)

    exec(EXAMPLES[0], {})
    shown = re.findall(r"```text\n(.*?)```", README, re.DOTALL)[0]
    assert without_times(capsys.readouterr().out) == without_times(shown)


@pytest.mark.parametrize("example", [each for each in EXAMPLES if "def test_" in each])
def test_examples_of_tests_pass(example: str, tmp_path: Path) -> None:
    (tmp_path / "test_example.py").write_text(example, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-q", "-c", os.devnull, "--rootdir", "."]
    subprocess.run(command, cwd=tmp_path, check=True, timeout=120)


INLINE = re.findall(r"`([^`]+)`", re.sub(r"```.*?```", "", README, flags=re.DOTALL))


@pytest.mark.parametrize("snippet", [each for each in INLINE if re.match(r"\w+[.(]", each)])
def test_inline_snippets_run(snippet: str) -> None:
    with pabal.Cluster() as cluster, contextlib.ExitStack() as opened:
        topic = cluster.create_topic("events")
        topic.write(["tea"])
        names = {"cluster": cluster, "pabal_cluster": cluster, "pabal_topic": topic}
        exec(next(each for each in EXAMPLES if "explore.advise" in each), names)
        # The cluster that a snippet starts ends with the test, even within a chain of calls.
        snippet = snippet.replace("kafka:9092", cluster.bootstrap_servers)
        snippet = re.sub(r"pabal\.Cluster[.\w]*\(.*?\)", r"enter(\g<0>)", snippet)
        result = eval(snippet, names | {"enter": opened.enter_context})
        if isinstance(result, pabal.Fault):  # A fault that never fires would fail this test.
            assert result.fired == 0
        if hasattr(result, "close"):
            result.close()


@pytest.mark.parametrize("command", [each for each in INLINE if each.startswith("pabal ")])
def test_inline_commands_exist(command: str) -> None:
    words = command.split()
    usage = subprocess.check_output([sys.executable, "-m", *words, "--help"], text=True)
    assert all(word in usage for word in words)


@pytest.mark.parametrize("target", re.findall(r"(?:^|`)make (\w+)", README, re.MULTILINE))
def test_readme_targets_exist(target: str) -> None:
    makefile = "".join((ROOT / name).read_text("utf-8") for name in ("Makefile", ".ci/checks.mk"))
    assert re.search(rf"^{target}:", makefile, re.MULTILINE)


def test_the_stub_matches_the_extension(tmp_path: Path) -> None:
    # Callers never see pybind11's metaclass, nor constructors that only raise errors.
    allowed = tmp_path / "allowed"
    allowed.write_text(
        "pabal._core.(Admin|Broker|Credentials|JsonForm|JsonWriter|World)\n"
        "pabal._core.(FilteringSieve|KeyPartitioner|NewestRecords|OffsetSet|Record(List|Sieve))\n"
        "pabal._core.(ArrowBatch|BulkDelivery|Consumer|DeliveryLog|Producer|RecordMetadata)\n"
        "pabal._core.(ArrowBatch|BulkDelivery).__init__\n"
        "pabal._core.(AvroJson|AvroObjects|CellForm|CsvBlock|CsvBlock.__init__)\n"
        "pabal._core.(Application|Driver|Failure|Frame|Layout|Plan[A-Za-z]*|RowCodec|Shape)\n"
        "pabal._core.(Failure|Frame|Layout|Plan[A-Za-z]*|Shape).__init__\n"
        "pabal._core.(CommittedPosition|LogMark|Outages|PendingCall|PolicyTime|Sends)(.__init__)?\n"
        "pabal._core.(CsvLines|Lease|StepPermit|StepPermit.__init__|WatchedList)\n"
        "pabal._core.(LoopWatch|LoopWatch.__init__)\n"
        "pabal._core.(FaultFile|KeyComparison|RecordExamples|RecordUnwrapper)\n"
        "pabal._core.(AcquiredJob|ShareConsumer|TrafficReader)\n"
        "pabal._core.(ProtobufReader|RowIterator|RowRecords)\n"
        "pabal._core.RecordMetadata\\..*\n"
    )
    # The stub alone is compared, so mypy need not analyze the package and its libraries.
    config = tmp_path / "mypy.ini"
    config.write_text("[mypy]\nfollow_imports = skip\n")
    done = subprocess.run(
        [
            *(sys.executable, "-m", "mypy.stubtest", "pabal._core"),
            *("--mypy-config-file", str(config)),
            *("--allowlist", str(allowed), "--ignore-unused-allowlist"),
        ],
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.timeout(900)  # It needs most of a minute of an idle core.
def test_the_package_is_typed(tmp_path: Path, mypy: list[str]) -> None:
    command = [*mypy, "-p", "pabal"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
