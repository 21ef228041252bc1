"""The topmost conftest.py of an unpacked release. It carries out the plan of released.py."""

from __future__ import annotations

import doctest
import json
import re
from collections.abc import Generator
from pathlib import Path
from types import ModuleType

import pytest

ROOT = Path(__file__).parent
DOCUMENTS = {
    str(path.relative_to(ROOT)) for path in (*ROOT.glob("docs/**/*.md"), *ROOT.glob("notebooks/*"))
}
PLAN = json.loads((ROOT / "plan.json").read_text(encoding="utf-8"))
DOCSTRING_TEST = "test_docstring_examples_run"


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> Generator[None, None, None]:
    config.hook.pytest_deselected(items=[item for item in items if not is_edited(item)])
    items[:] = filter(is_edited, items)
    for item in items:
        if reason := excuse_of(item):
            item.add_marker(pytest.mark.xfail(reason=reason, run=False))
    return (yield)


def pytest_pycollect_makemodule(
    module_path: Path, parent: pytest.Collector
) -> pytest.Module | None:
    is_excused = str(module_path.relative_to(parent.config.rootpath)) in PLAN["excuses"]
    return ExcusedModule.from_parent(parent, path=module_path) if is_excused else None


class ExcusedModule(pytest.Module):
    """A file that may fail as a whole, because it imports an internal name that is gone."""

    def collect(self) -> list[pytest.Item | pytest.Collector]:
        try:
            return list(super().collect())
        except self.CollectError:
            pytest.skip(str(use_excuse(self.nodeid)))


@pytest.fixture(autouse=True)
def released_docstrings(request: pytest.FixtureRequest) -> None:
    """Lets the test of docstrings find the edited ones of the release, not the installed ones."""

    def find(_finder: object, module: ModuleType) -> list[doctest.DocTest]:
        return [
            doctest.DocTestParser().get_doctest(text, vars(module), name, None, None)
            for name, text in PLAN["docstrings"].get(module.__name__, {}).items()
            if f"tests/repo/docs_test.py::{name}" not in PLAN["excuses"]
        ]

    if request.node.name.startswith(DOCSTRING_TEST):
        request.getfixturevalue("monkeypatch").setattr(doctest.DocTestFinder, "find", find)


def is_edited(item: pytest.Item) -> bool:
    file, name, *_ = re.split(r"::|\[", item.nodeid)
    if file.startswith("tests/repo/") and hasattr(item, "callspec"):
        # These tests get an example, or the name of a package, page or notebook.
        subject = str(next(iter(item.callspec.params.values())))
        if name == DOCSTRING_TEST:
            return any(module.split(".")[:2] == subject.split(".") for module in PLAN["docstrings"])
        if "\n" in subject:
            return subject not in PLAN["readme"]
        if documents_of(subject) & {*PLAN["inputs"]}:
            return True
    return name in PLAN["tests"].get(file, ())


def documents_of(subject: str) -> set[str]:
    return {f"docs/{subject}.md", f"notebooks/{Path(subject).stem}.ipynb"}


def excuse_of(item: pytest.Item) -> str | None:
    if not (item.nodeid.startswith("tests/repo/") and hasattr(item, "callspec")):
        return use_excuse(item.nodeid) or use_excuse(item.nodeid.partition("[")[0])
    subject = str(next(iter(item.callspec.params.values())))
    if item.name.startswith(DOCSTRING_TEST) or documents_of(subject) & DOCUMENTS:
        return None  # It runs many examples, each of which needs its own excuse.
    return use_excuse(item.nodeid)


def use_excuse(name: str) -> str | None:
    """Returns the reason for a test, and notes for released.py that its line has matched."""
    if reason := PLAN["excuses"].get(name):
        with (ROOT / "matched.txt").open("a", encoding="utf-8") as matched:
            matched.write(f"{name}\n")
    return reason
