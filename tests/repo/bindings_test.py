"""The bindings of brokers and clients form no circle, and follow one rule of lifetime."""

import re
from graphlib import TopologicalSorter

from pabal import _for_core
from support.package import ROOT

BINDINGS = ROOT / "cpp" / "bindings"
SOURCES = {path: path.read_text(encoding="utf-8") for path in BINDINGS.rglob("*.[ch]*")}


def test_the_bindings_have_no_include_cycles() -> None:
    """A header counts as one with its source, and `module.cc` needs each file that it calls."""
    graph: TopologicalSorter[str] = TopologicalSorter()
    for path, text in SOURCES.items():
        if path.parent != BINDINGS:
            continue
        name = path.stem
        graph.add(name, *set(re.findall(r'#include "bindings/(\w+)\.h"', text)) - {name})
        if name.startswith("bind_"):
            graph.add("module", name)
    graph.prepare()  # Raises a CycleError that names the files.


def test_only_the_class_owned_holds_an_object_with_threads() -> None:
    headers = (path.read_text(encoding="utf-8") for path in (ROOT / "cpp/embedded").glob("*.h"))
    kinds = [
        kind for text in headers for kind in re.findall(r"(\w+) final : public Stoppable", text)
    ]
    assert "Broker" in kinds
    holder = re.compile(rf"_ptr<embedded::({'|'.join(kinds)})>")
    assert [path.name for path, text in SOURCES.items() if holder.search(text)] == []


def test_the_bindings_find_the_package_through_one_module() -> None:
    text = "".join(SOURCES.values())
    assert re.findall(r'(?:import|imported|ImportModule)\(\s*"pabal[^"]*"', text) == []
    calls = re.findall(r"\b(?:from_package|call_package|kept)\(([^,)]*)", text)
    named = {name for call in calls for name in re.findall(r'"(\w+)"', call)}
    assert named == {name for name in dir(_for_core) if name[0].isalpha()}
    assert all(getattr(_for_core, name) for name in named)
