"""The modules that the build writes for the import paths of earlier releases."""

import pickle
import re
import subprocess
import sys
from importlib import import_module
from pkgutil import resolve_name

import pytest

import pabal
from support.package import EARLIER_PATHS, PACKAGE, ROOT, tracked


@pytest.mark.parametrize("earlier", EARLIER_PATHS)
def test_an_earlier_path_leads_to_the_present_objects(earlier):
    module, entries = import_module(earlier), EARLIER_PATHS[earlier]
    for entry in entries:
        present = resolve_name(entry.partition("=")[0])
        if ":" in entry:
            assert getattr(module, re.split("[:=]", entry)[-1]) is present
        elif len(entries) == 1:
            assert module is present


def test_no_source_has_an_earlier_path():
    """The build would overwrite it."""
    paths = [PACKAGE.parent.joinpath(*name.split(".")) for name in EARLIER_PATHS]
    sources = [one for path in paths for one in (path.with_suffix(".py"), path / "__init__.py")]
    assert [source for source in sources if source.exists()] == []


def test_names_that_have_moved_or_were_replaced_still_exist():
    assert resolve_name("pabal.connect.sinks.decoding:UNAVAILABLE").startswith("__debezium")
    assert callable(resolve_name("pabal.tables.newest:newest_offsets"))


def test_an_earlier_pickle_loads():
    assert pickle.loads(b"cpabal.topic\nPartitionState\n.") is pabal.PartitionState


def test_an_earlier_path_is_an_attribute_of_its_package():
    program = """
import pabal, pabal.streams.rows
pabal.broker.Broker, pabal.duration.seconds, pabal.connect.catalog.find, pabal.streams.rows.frames
pabal.cluster.base.BaseCluster, pabal.cluster.parts.Parts, pabal.cluster.connection.Connection
assert not any(hasattr(pabal, name) for name in ("missing", "no.name", "", "__main__"))
"""
    subprocess.run([sys.executable, "-c", program], check=True)


def test_an_earlier_path_runs_as_a_program():
    """Without its argument, the watchdog fails in the same line either way."""
    earlier, present = (
        subprocess.run([sys.executable, "-m", name], input=b"", capture_output=True, check=False)
        for name in ("pabal.watchdog", "pabal._base.watchdog")
    )
    assert earlier.stderr.splitlines()[-3:] == present.stderr.splitlines()[-3:] != []


def test_type_checkers_see_through_an_earlier_path(tmp_path, mypy):
    program = "from pabal.plurals import counted\nreveal_type(counted(1, 'row'))"
    said = subprocess.check_output([*mypy, "-c", program], cwd=tmp_path, text=True)
    assert re.search(r'Revealed type is "(builtins\.)?str"', said)


def test_nothing_in_the_repository_imports_an_earlier_path():
    statement = re.compile(r'(?:from |import |import\w*\(")(pabal[\w.]*)(?: import (\([^)]*|.*))?')
    wrong = [
        f"{path.relative_to(ROOT)} imports {imported}"
        for path in tracked("*.py", "*.pyi", "*.cc", "*.md", "*.ipynb")
        if not path.samefile(__file__)
        for module, members in statement.findall(path.read_text(encoding="utf-8"))
        for imported in (module, *(f"{module}.{one}" for one in re.findall(r"\w+", members)))
        if imported in EARLIER_PATHS
    ]
    assert wrong == []
