"""The Python package is what python/README.md says: layers, each built on those before it."""

from __future__ import annotations

import re
from functools import cache
from graphlib import TopologicalSorter

from imports import imports_of, modules
from support.package import BUILT_MODULES, LOOSE_MODULES, PACKAGE, SUBPACKAGES

# The names in the first column of the README's tables, from the lowest to the highest.
ORDER = re.findall(
    r"^\| `(\w+)/?` \|", (PACKAGE.parent / "README.md").read_text(encoding="utf-8"), re.MULTILINE
)
# Modules whose methods return each other's classes, so that their annotations form a circle.
CHAINED = [
    {
        f"streams.expressions.{name}"
        for name in ("aggregating", "expr", "namespaces", "window_functions")
    },
    {"streams.flow", "streams.grouped", "streams.stream", "streams.table"},
]


def module_of(full_name: str) -> str:
    name = full_name.partition(".")[2]
    while name and name not in modules() and name not in BUILT_MODULES:
        name = name.rpartition(".")[0]
    return name or "__init__"


@cache
def imports(*, for_types: bool = True) -> list[tuple[str, str]]:
    """The pairs of a module and a module of the package that it imports."""
    return [
        (name, module_of(imported))
        for name in modules()
        for imported, is_for_types in imports_of(name)
        if top_of(imported) == "pabal" and (for_types or not is_for_types)
    ]


def top_of(name: str) -> str:
    return name.partition(".")[0]


def check_no_cycle(pairs: list[tuple[str, str]]) -> None:
    graph: TopologicalSorter[str] = TopologicalSorter()
    for name, imported in pairs:
        if name != imported:
            graph.add(name, imported)
    graph.prepare()  # Raises a CycleError that names the modules.


def test_the_readme_lists_every_module_and_subpackage_once() -> None:
    assert sorted(ORDER) == sorted(BUILT_MODULES | LOOSE_MODULES | SUBPACKAGES)


def test_the_top_of_the_package_has_few_modules() -> None:
    assert len(LOOSE_MODULES) <= 20


def test_a_module_imports_only_what_is_listed_before_it() -> None:
    wrong = {
        f"{name} imports {imported}"
        for name, imported in imports()
        if ORDER.index(top_of(imported)) > ORDER.index(top_of(name))
    }
    assert sorted(wrong) == []


def test_only_the_requests_name_the_native_admin_client() -> None:
    def names_it(module: str) -> bool:
        source = modules()[module].read_text(encoding="utf-8")
        return "pabal._core.Admin" in dict(imports_of(module)) or "_core.Admin" in source

    assert {top_of(name) for name in modules() if names_it(name)} == {"_requests"}


def test_sinks_and_sources_do_not_import_each_other() -> None:
    sides = {("connect", "sinks"), ("connect", "sources")}
    wrong = [pair for pair in imports() if {tuple(name.split(".")[:2]) for name in pair} == sides]
    assert wrong == []


def test_modules_have_no_import_cycles() -> None:
    check_no_cycle(imports(for_types=False))


def test_no_import_cycle_hides_behind_type_checking() -> None:
    """Give the lower module a `Protocol` with what it needs of the higher one."""
    merged = {name: min(chain) for chain in CHAINED for name in chain}
    check_no_cycle([(merged.get(one, one), merged.get(other, other)) for one, other in imports()])
