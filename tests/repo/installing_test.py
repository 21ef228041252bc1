"""Instructions for installing name libraries or local files, because no index has pabal."""

import re
import runpy
import sys

import pytest

from pabal._base.libraries import library
from pabal._cli import cli, lab
from support.package import ROOT, tracked

EXTRAS = runpy.run_path(str(ROOT / "cmake" / "extras.py"))
OUTSIDE_THE_EXTRAS = {"ipython", "json", "numpy", "pydantic", "teapot"}


def name_of(requirement):
    return re.match(r"[\w.-]*", requirement)[0]


def libraries_of(extra):
    return set(map(name_of, EXTRAS["requirements"]((ROOT / "pyproject.toml").read_text(), extra)))


def faulty_commands(text):
    """Yield the commands that let pip search for pabal, or have brackets that zsh would expand."""
    for command in re.findall(r"pip3? install ([^`;#\n]*)", text.replace('\\"', '"')):
        names_pabal = re.search(r"""(^|[ "'])pabal([ "'\[=<>]|$)""", command)
        if (names_pabal and "--no-index" not in command) or re.search(r"(^| )[\w.-]+\[", command):
            yield command


@pytest.mark.parametrize("arguments", ["pabal", '-U \\"pabal[plot]\\"', "rich pabal>=1", ".[plot]"])
def test_a_faulty_command_is_noticed(arguments):
    assert list(faulty_commands(f"Run `pip install {arguments}` first."))


def test_no_command_lets_pip_search_for_pabal():
    paths = tracked("*.md", "*.ipynb", "*.yml", "*.cmake", "*.cc", "python/*.py", "*file")
    assert ROOT / "Dockerfile" in paths
    faulty = [(path, line) for path in paths for line in faulty_commands(path.read_text("utf-8"))]
    assert faulty == []


def test_a_shared_wheel_replaces_another_build_of_the_same_version():
    pages = "".join(path.read_text("utf-8") for path in tracked("*.md"))
    commands = re.findall(r".*pip install .*(?:--find-links|git\+URL)", pages)
    assert commands
    replaces = re.compile("--force-reinstall|pip uninstall --yes pabal && ")
    assert [command for command in commands if not replaces.search(command)] == []


def test_a_missing_library_is_named_as_the_extras_name_it():
    sources = "".join(path.read_text("utf-8") for path in tracked("python/*.py"))
    assert "pabal[" not in sources
    named = re.findall(r'(?<![\w.])(?:library|require)\("[\w.]+", "(.*?)"\)', sources)
    known = set().union(
        *map(libraries_of, ("dependencies", "test", "opentelemetry")), OUTSIDE_THE_EXTRAS
    )
    assert set() < set(map(name_of, " ".join(named).split())) <= known


def test_the_lab_and_the_notebooks_name_the_libraries_of_their_extra():
    libraries = libraries_of("notebook")
    assert set(lab._LIBRARIES.split()) == libraries
    for path in tracked("notebooks/*.ipynb"):
        (command,) = re.findall(r"`%pip install (.*?)`", path.read_text("utf-8"))
        assert set(command.split()) == libraries - {"jupyterlab"}, path


@pytest.mark.parametrize(
    ("source", "cause"),
    [
        ("raise ImportError('libtea.so: undefined symbol')", "libtea.so: undefined symbol"),
        ("import kettle", "No module named 'kettle'"),
        ("from tea import milk", "cannot import name 'milk'"),
    ],
)
def test_a_broken_library_is_not_called_missing(tmp_path, monkeypatch, source, cause):
    (tmp_path / "tea.py").write_text(source)
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ImportError, match=f"cannot import tea .{cause}.*pip install teapot"):
        library("tea", "teapot")


def test_the_demonstration_names_its_missing_client(monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, "confluent_kafka", None)
    assert cli.main(["demo"]) == 1
    assert "pip install confluent-kafka" in capsys.readouterr().err
