"""`make quick` chooses the tests of a changed file."""

from __future__ import annotations

from pathlib import Path

import pytest

from quick import BASICS, USED_BY, select

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize(
    ("changed", "programs", "path"),
    [
        ("cpp/log/flush.cc", {"unit_log"}, "tests/command/produce_consume_test.py"),
        ("cpp/streams/stages/sink.cc", {"unit_streams"}, "tests/streams"),
        ("cpp/bindings/module.cc", set(), "tests/client/producer_test.py"),
        ("tests/scenario/raft/votes.txt", {"unit_raft"}, "tests/repo/tidy_test.py"),
        ("python/pabal/explore.py", set(), "tests/explore/explore_test.py"),
        ("python/pabal/connect/storage.py", set(), "tests/connect"),
        ("tests/registry/samples.py", set(), "tests/registry"),
        ("tests/broker/racks_test.py", set(), "tests/broker/racks_test.py"),
        ("docs/clients.md", set(), "tests/repo/docs_test.py"),
    ],
)
def test_a_change_selects_its_tests(changed, programs, path):
    selection = select(ROOT, [changed])
    assert selection.programs == programs
    assert path in selection.paths
    assert "tests/python" not in selection.paths


def test_a_deleted_test_is_not_selected():
    assert select(ROOT, ["tests/python/gone_test.py"]).paths == {"tests/repo/tidy_test.py"}


def test_the_table_names_tests_that_exist():
    for name in {*BASICS, *(name for names in USED_BY.values() for name in names)}:
        choices = (ROOT / "tests" / name, ROOT / "tests" / "python" / f"{name}_test.py")
        assert any(path.exists() for path in choices), name
