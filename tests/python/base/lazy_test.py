"""What the quick starts may import. Each line that is added here makes them slower."""

import subprocess
import sys

import pytest

import pabal

PACKAGE = {"lazy_loader", "pabal", "pabal._base", "pabal._base.lazy"}


def imported_by(program, after="pass"):
    """The modules that a program loads, other than those of the standard library."""
    lines = ["import sys", after, "before = {*sys.modules}", program]
    code = "; ".join([*lines, "print(*{*sys.modules} - before)"])
    names = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    standard = {*sys.stdlib_module_names, "_missing_stdlib_info"}  # Python 3.15 does not list it.
    return {name for name in names if name.partition(".")[0] not in standard}


def test_importing_the_package_loads_only_its_loader():
    assert imported_by("import pabal") == PACKAGE


def test_the_plugin_loads_neither_the_core_nor_a_client():
    assert imported_by("import pabal.pytest_plugin", after="import pytest") == PACKAGE | {
        "pabal.pytest_plugin"
    }


def test_the_first_cluster_loads_only_the_subjects_that_it_needs():
    names = imported_by("import pabal; pabal.Cluster().close()")
    subjects = "_base _client _core _host _protocol admin cluster errors"
    tops = {".".join(name.split(".")[:2]) for name in names}
    assert tops == {"lazy_loader", "pabal", *(f"pabal.{name}" for name in subjects.split())}


@pytest.mark.parametrize("command", ["produce {}", "consume {}", "topic list"])
def test_a_usual_command_loads_nothing_that_is_slow(pabal_cluster, pabal_topic, command):
    pabal_topic.write(["tea"])
    words = [*command.format(pabal_topic.name).split(), "-b", pabal_cluster.bootstrap_servers]
    names = imported_by(
        "import io; from pabal._cli.cli import main; sys.stdin = io.TextIOWrapper(io.BytesIO()); "
        f"assert main({words}) == 0"
    )
    slow = "_protocol.descriptions admin._admin _client.running.records registry._client"
    assert not names & {"wcwidth", "tqdm", "urllib3", *(f"pabal.{one}" for one in slow.split())}


def test_a_wrong_name_of_a_lazy_package_gets_a_hint():
    with pytest.raises(AttributeError, match=r"'pabal\.connect' has no .*did you mean CsvSink\?"):
        pabal.connect.CsvSnik  # noqa: B018
