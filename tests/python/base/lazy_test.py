"""What the quick starts may import, and that lazy names behave like any others."""

import subprocess
import sys
from pathlib import Path

import pytest

import pabal

PARTS = "_base _base.exports _base.loaded _for_core _host _host.late_clients"
PACKAGE = {"pabal", *(f"pabal.{name}" for name in PARTS.split())}
# Each line that is added to this list makes every short script slower.
OF_THE_FIRST_EXAMPLE = Path(__file__).with_name("first_example_modules.txt")
FIRST_EXAMPLE = """
import pabal
with pabal.Cluster(brokers=3) as cluster:
    orders = cluster.create_topic("orders", partitions=6)
    orders.write([{"guest": "ann", "cups": 2}], key="guest")
    str(orders.tail(5))
"""
WITHOUT_EXTRAS = """
import importlib, inspect, pkgutil, pydoc, re, sys
from importlib.metadata import requires
import pabal, pytest

required = {re.match(r"[\\w-]+", one)[0] for one in requires("pabal") if "extra" not in one}
present = {*sys.stdlib_module_names, *sys.modules, *(one.replace("-", "_") for one in required)}

class Absent:
    def find_spec(self, name, path, target=None):
        if path is None and name not in present and not name.startswith("_"):
            raise ModuleNotFoundError(name, name=name)

sys.meta_path.insert(0, Absent())
seen = {"pabal.pytest_plugin"}
importlib.import_module(*seen)
while new := {name for name in sys.modules if name.startswith("pabal")} - seen:
    seen |= new
    for module in map(sys.modules.get, new):
        for name in list(vars(module)):
            getattr(module, name)
for name in sys.stdin.read().split():
    value = pkgutil.resolve_name(name)
    pydoc.plaintext.document(value, name)
    for one in (value, *vars(value).values()) if inspect.isclass(value) else [value]:
        if inspect.isfunction(one) and not re.match("_[a-z]", one.__name__):
            inspect.signature(one)
"""
AT_ONCE = """
import threading, pabal
from concurrent.futures import ThreadPoolExecutor

names = ["Cluster", "Consumer", "Producer", "Admin", "Streams", "Queue", "Topic", "Console"] * 2
barrier = threading.Barrier(len(names))

def resolve(name):
    barrier.wait()
    return getattr(pabal, name).__name__

with ThreadPoolExecutor(len(names)) as threads:
    assert list(threads.map(resolve, names)) == names
"""


def output_of(program, given=""):
    return subprocess.check_output([sys.executable, "-c", program], input=given, text=True)


def all_imported_by(program, after="pass"):
    lines = ["import sys", after, "before = {*sys.modules}", program]
    printed = output_of("\n".join([*lines, "print(); print(*{*sys.modules} - before)"]))
    return set(printed.splitlines()[-1].split())


def imported_by(program, after="pass"):
    """The modules that a program loads, other than those of the standard library."""
    standard = {*sys.stdlib_module_names, "_missing_stdlib_info"}  # Python 3.15 does not list it.
    return {one for one in all_imported_by(program, after) if one.partition(".")[0] not in standard}


def test_importing_the_package_loads_only_its_names():
    assert imported_by("import pabal") == PACKAGE


def test_a_run_of_pytest_without_the_fixtures_loads_neither_the_core_nor_a_cluster(tmp_path):
    (tmp_path / "test_other.py").write_text("def test_other(): pass")
    words = ["-q", "--disable-plugin-autoload", "-p", "pabal.pytest_plugin", str(tmp_path)]
    names = imported_by(f"assert pytest.main({words}) == 0", after="import pytest")
    assert "pabal.pytest_plugin" in names
    assert not names & {"pabal._core", "pabal.errors", "pabal.cluster._cluster"}


def test_the_first_cluster_loads_only_the_subjects_that_it_needs():
    names = imported_by("import pabal; pabal.Cluster().close()")
    subjects = "_base _core _for_core _host _protocol admin cluster errors"
    tops = {".".join(name.split(".")[:2]) for name in names}
    assert tops == {"pabal", *(f"pabal.{name}" for name in subjects.split())}


def test_the_first_example_loads_only_the_listed_modules():
    listed = OF_THE_FIRST_EXAMPLE.read_text(encoding="utf-8").split()
    assert imported_by(FIRST_EXAMPLE) - set(listed) == set()


def test_the_first_example_loads_no_slow_part_of_the_standard_library():
    slow = {"asyncio", "decimal", "email.parser", "hashlib", "ssl", "urllib.request"}
    assert all_imported_by(FIRST_EXAMPLE) & slow == set()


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


def test_every_lazy_name_and_public_signature_resolves_without_an_extra():
    """`help`, freezegun and editors read them all."""
    public = Path(__file__).parents[2] / "repo" / "surface" / "public_names.txt"
    assert output_of(WITHOUT_EXTRAS, public.read_text(encoding="utf-8")) == ""


def test_threads_may_resolve_names_at_once():
    assert output_of(AT_ONCE) == ""


def test_a_package_lists_its_names_without_importing_them():
    assert imported_by("import pabal; assert dir(pabal) == sorted(pabal.__all__)") == PACKAGE


def test_a_star_imports_the_classes_themselves():
    program = "from pabal import *; import pickle; print(pickle.loads(pickle.dumps(Topic)))"
    assert output_of(program) == f"{pabal.Topic}\n"


def test_a_wrong_name_of_a_lazy_package_gets_a_hint():
    with pytest.raises(AttributeError, match=r"'pabal\.connect' has no .*did you mean CsvSink\?"):
        pabal.connect.CsvSnik  # noqa: B018


def test_a_mock_of_the_standard_library_ends_with_its_block():
    script = """
from unittest import mock
from pabal.serializers import uuid_deserializer
text = b"b7469f0d-975a-49f6-aa38-12f083d08b39"
with mock.patch("uuid.UUID"):
    uuid_deserializer(text)
assert str(uuid_deserializer(text)) == text.decode()
"""
    subprocess.run([sys.executable, "-c", script], check=True)


def test_a_consumers_records_are_readable_in_ipython():
    script = "from pabal import Consumer, _core; _core.Record._repr_pretty_"
    subprocess.run([sys.executable, "-c", script], check=True)
