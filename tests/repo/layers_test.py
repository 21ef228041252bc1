"""The Python package is what python/README.md says: subjects, each built on those before it."""

import re
from functools import cache
from graphlib import TopologicalSorter

from imports import imports_of, modules
from support.package import BUILT_MODULES, LOOSE_MODULES, PACKAGE, SUBPACKAGES

README = (PACKAGE.parent / "README.md").read_text(encoding="utf-8")
# The folders in the README's first table, from the lowest to the highest.
SUBJECTS = re.findall(r"^\| `(\w+)/` \|", README, re.MULTILINE)
ENTRY_POINTS = {"__init__", "__main__", "pytest_plugin"}
HANDING_ON = LOOSE_MODULES - ENTRY_POINTS
# Modules whose methods return each other's classes, so that their annotations form a circle.
CHAINED = [
    {
        f"tables._expressions.{name}"
        for name in ("aggregating", "expr", "namespaces", "window_functions")
    },
    {f"streams._building.{name}" for name in ("flow", "grouped", "stream", "table")},
]


def module_of(full_name: str) -> str:
    name = full_name.partition(".")[2]
    while name and name not in modules() and name not in BUILT_MODULES:
        name = name.rpartition(".")[0]
    return name or "__init__"


@cache
def imports(*, deferred: bool = True) -> list[tuple[str, str]]:
    """The pairs of a module and a module of the package that it imports."""
    return [
        (name, module_of(imported))
        for name in modules()
        for imported, is_deferred in imports_of(name)
        if top_of(imported) == "pabal" and (deferred or not is_deferred)
    ]


def top_of(name: str) -> str:
    return name.partition(".")[0]


def check_no_cycle(pairs: list[tuple[str, str]]) -> None:
    graph: TopologicalSorter[str] = TopologicalSorter()
    for name, imported in pairs:
        if name != imported:
            graph.add(name, imported)
    graph.prepare()  # Raises a CycleError that names the modules.


def test_the_readme_lists_every_subject_and_file_once() -> None:
    assert sorted(SUBJECTS) == sorted(SUBPACKAGES)
    cells = re.findall(r"^\| ((?:`\w+`(?:, )?)+) \|", README, re.MULTILINE)
    assert sorted(re.findall(r"\w+", " ".join(cells))) == sorted(BUILT_MODULES | LOOSE_MODULES)


def test_a_subject_imports_only_those_before_it() -> None:
    rank = dict.fromkeys(BUILT_MODULES, -1) | dict.fromkeys(LOOSE_MODULES, len(SUBJECTS))
    rank |= {name: place for place, name in enumerate(SUBJECTS)}
    wrong = {
        f"{name} imports {imported}"
        for name, imported in imports()
        if rank[top_of(imported)] > rank[top_of(name)]
    }
    assert sorted(wrong) == []


def test_the_files_that_hand_names_on_define_no_class() -> None:
    assert [name for name in HANDING_ON if "\nclass " in modules()[name].read_text("utf-8")] == []


def test_only_the_requests_name_the_native_admin_client() -> None:
    def names_it(module: str) -> bool:
        source = modules()[module].read_text(encoding="utf-8")
        return "pabal._core.Admin" in dict(imports_of(module)) or "_core.Admin" in source

    assert {name.rpartition(".")[0] for name in modules() if names_it(name)} == {"_client.requests"}


def test_sinks_and_sources_do_not_import_each_other() -> None:
    sides = {("connect", "_sinks"), ("connect", "_sources")}
    wrong = [pair for pair in imports() if {tuple(name.split(".")[:2]) for name in pair} == sides]
    assert wrong == []


def test_modules_have_no_import_cycles() -> None:
    check_no_cycle(imports(deferred=False))


def test_no_import_cycle_hides_behind_a_lazy_import() -> None:
    """Give the lower module a `Protocol` with what it needs of the higher one."""
    merged = {name: min(chain) for chain in CHAINED for name in chain}
    check_no_cycle([(merged.get(one, one), merged.get(other, other)) for one, other in imports()])
