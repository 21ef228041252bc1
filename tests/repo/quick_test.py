"""`make quick` chooses the tests of a changed file."""

import pytest

from imports import modules_used_by
from quick import ALWAYS, BASICS, TESTED_IN, select, unit_programs
from support.package import BUILT_MODULES, LOOSE_MODULES, ROOT, SUBPACKAGES

CPP_FOLDERS = {path.name for path in (ROOT / "cpp").iterdir() if path.is_dir()}


@pytest.mark.parametrize(
    ("changed", "programs", "path"),
    [
        ("cpp/log/flush.cc", {"unit_data"}, "tests/python/cli/produce_consume_test.py"),
        ("cpp/streams/stages/sink.cc", {"unit_data"}, "tests/python/streams"),
        ("cpp/bindings/module.cc", set(), "tests/python/client"),
        ("tests/core/scenario/raft/votes.txt", {"unit_raft"}, "tests/repo/tidy_test.py"),
        ("cpp/links/links.cc", set(), "tests/python/admin/links"),
        ("python/pabal/_client/requests/topics.py", set(), "tests/python/admin"),
        ("python/pabal/_cli/kafka/producer_perf_test.py", set(), "tests/python/cli"),
        ("python/pabal/connect/_storage.py", set(), "tests/python/connect"),
        ("python/pabal/_protocol/record_codec.py", set(), "tests/python/admin"),
        ("python/pabal/tables/_search/reader.py", set(), "tests/python/tables"),
        ("python/pabal/cluster/_topic.py", set(), "tests/python/tables"),
        ("python/pabal/_testing/simulation.py", set(), "tests/python/host/killed_run_test.py"),
        ("tests/python/registry/server/samples.py", set(), "tests/python/registry"),
        ("tests/system/broker/racks_test.py", set(), "tests/system/broker/racks_test.py"),
        ("docs/guides/clients.md", set(), "tests/repo/docs_test.py"),
    ],
)
def test_a_change_selects_its_tests(changed, programs, path):
    selection = select(ROOT, [changed])
    assert selection.programs == programs
    assert path in selection.paths
    assert "tests" not in selection.paths


@pytest.mark.parametrize("name", sorted(SUBPACKAGES))
def test_a_subpackage_selects_the_folder_of_its_name(name):
    folder = f"tests/python/{name.removeprefix('_')}"
    assert folder in select(ROOT, [f"python/pabal/{name}/__init__.py"]).paths
    assert any((ROOT / folder).rglob("*_test.py"))


@pytest.mark.parametrize("name", sorted(LOOSE_MODULES))
def test_a_loose_module_selects_tests_of_its_own(name):
    assert select(ROOT, [f"python/pabal/{name}.py"]).paths - select(ROOT, []).paths


def test_a_module_selects_no_tests_of_what_does_not_import_it():
    paths = select(ROOT, ["python/pabal/_console/pages/topics.py"]).paths
    assert paths - select(ROOT, []).paths == {"tests/python/console"}


@pytest.mark.parametrize(
    "source",
    [
        "import pabal.cluster._topic",
        "from pabal.cluster import _topic as topic",
        "def later():\n    from pabal import Topic as Table",
        "import pabal\npabal.Topic.read",
    ],
)
def test_each_form_of_an_import_leads_to_its_module(tmp_path, source):
    (tmp_path / "user.py").write_text(source)
    used = modules_used_by(tmp_path / "user.py")
    assert "cluster._topic" in used
    assert "cluster._cluster" not in used


def test_the_users_of_a_deleted_module_are_found(tmp_path):
    (tmp_path / "user.py").write_text("import pabal.cluster.deleted")
    assert "cluster.deleted" in modules_used_by(tmp_path / "user.py")


@pytest.mark.parametrize("name", sorted(CPP_FOLDERS))
def test_a_folder_of_the_core_selects_tests_of_its_own(name):
    selection = select(ROOT, [f"cpp/{name}/any.cc"])
    assert selection.programs or selection.paths > select(ROOT, ["cpp/unknown/any.cc"]).paths


def test_every_folder_of_unit_tests_is_in_a_program():
    folders = {path.parent.name for path in ROOT.glob("tests/core/unit/*/*_test.cc")}
    assert set(unit_programs(ROOT)) == folders


def test_a_deleted_test_is_not_selected():
    assert select(ROOT, ["tests/python/client/gone_test.py"]).paths == {
        f"tests/{one}" for one in ALWAYS
    }


def test_the_table_names_sources_and_tests_that_exist():
    assert set(TESTED_IN) <= BUILT_MODULES | LOOSE_MODULES | SUBPACKAGES | CPP_FOLDERS
    for name in {*BASICS, *(name for names in TESTED_IN.values() for name in names)}:
        assert (ROOT / "tests" / name).exists(), name
