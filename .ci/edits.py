"""Finds the tests and examples of a release that the work tree no longer has as they were.

A test is edited if its function is, or a fixture, helper or constant that it uses, in any file of
tests/. So is a test that names an edited page, program or data file. Comments do not count.
"""

from __future__ import annotations

import ast
import doctest
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePath

# Stands for the statements that apply to every test of a file.
WHOLE_FILE = ""
Definitions = dict[str, list[ast.stmt]]


class Sources:
    """The Python files below one tests/."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._files: dict[PurePath, Definitions] = {}
        self._uses: dict[tuple[PurePath, str], list[tuple[PurePath, str]]] = {}

    def definitions(self, file: PurePath) -> Definitions:
        """Returns the top-level statements by the names that they define."""
        if file not in self._files:
            found = self._files[file] = defaultdict(list)
            for statement in ast.parse(text_of(self._root / file)).body:
                for name, definition in defined_by(statement):
                    found[name].append(definition)
        return self._files[file]

    def used_by(self, file: PurePath, test: str) -> set[tuple[PurePath, str]]:
        """Returns the files and names of all definitions that a test depends on."""
        found, waiting = set(), [(file, test), *((at, WHOLE_FILE) for at in scopes_of(file))]
        while waiting:
            if (definition := waiting.pop()) not in found:
                found.add(definition)
                if definition not in self._uses:
                    self._uses[definition] = list(self._used_directly(*definition))
                waiting += self._uses[definition]
        return found

    def nodes(self, file: PurePath, name: str) -> Iterator[ast.AST]:
        for statement in self.definitions(file).get(name, ()):
            yield from ast.walk(statement)

    def _used_directly(self, file: PurePath, name: str) -> Iterator[tuple[PurePath, str]]:
        for node in self.nodes(file, name):
            match node:
                case ast.Name(used) if used in self.definitions(file):
                    yield file, used
                case ast.arg(fixture) | ast.Constant(str(fixture)) if fixture.isidentifier():
                    yield from ((scope, fixture) for scope in scopes_of(file))
                case ast.ImportFrom(module, aliases):
                    for alias in aliases:
                        yield file_of(str(module)), alias.name
                        yield from self._all_of(f"{module}.{alias.name}")
                case ast.Import(aliases):
                    for alias in aliases:
                        yield from self._all_of(alias.name)

    def _all_of(self, module: str) -> Iterator[tuple[PurePath, str]]:
        return ((file_of(module), name) for name in self.definitions(file_of(module)))


class Edits:
    """Compares a release, unpacked in `old`, with the work tree, in the `changed` files."""

    def __init__(self, old: Path, new: Path, changed: Iterable[str]) -> None:
        self._old, self._new = old, new
        self._before, self._after = Sources(old), Sources(new)
        self._changed = set(map(PurePath, changed))
        self._verdicts: dict[tuple[PurePath, str], bool] = {}
        self.inputs = sorted(filter(self._is_edited_input, self._changed))

    def tests(self, file: PurePath) -> list[str]:
        """Returns the edited and deleted test functions and classes of a file."""
        return [
            name
            for name in self._before.definitions(file)
            if name.startswith(("test_", "Test"))
            and any(self._is_edited(*used) for used in self._before.used_by(file, name))
        ]

    def docstrings(self) -> dict[str, dict[str, str]]:
        """Returns the public docstrings whose examples are gone, by module and name."""
        files = [
            file for file in self._changed if file.parts[0] == "python" and file.suffix == ".py"
        ]
        kept = {examples_of(text) for file in files for _, text in docstrings_of(self._new, file)}
        found: dict[str, dict[str, str]] = defaultdict(dict)
        for file in files:
            for name, text in docstrings_of(self._old, file):
                if "._" not in name and examples_of(text) not in kept:
                    found[module_of(file)][name] = text
        return found

    def _is_edited(self, file: PurePath, name: str) -> bool:
        if (file, name) not in self._verdicts:
            self._verdicts[file, name] = self._differs(file, name) or any(
                self._names_input(file, node.value)
                for node in self._before.nodes(file, name)
                if isinstance(node, ast.Constant) and isinstance(node.value, str)
            )
        return self._verdicts[file, name]

    def _differs(self, file: PurePath, name: str) -> bool:
        if file not in self._changed:
            return False
        before, after = (
            side.definitions(file).get(name, []) for side in (self._before, self._after)
        )
        match before, after:
            case [ast.ClassDef() as old], [ast.ClassDef() as new]:  # New methods change no test.
                return not parts_of(old) <= parts_of(new)
        old_texts, new_texts = set(map(ast.unparse, before)), set(map(ast.unparse, after))
        if old_texts <= new_texts and (name == WHOLE_FILE or not before):
            # Of additional statements, only fixtures and marks reach into a test.
            return any(re.search("fixture|pytestmark", text) for text in new_texts - old_texts)
        return old_texts != new_texts

    def _names_input(self, file: PurePath, text: str) -> bool:
        """Whether a text in a test is the end of the path of an edited file, or of its folder."""
        for path in self.inputs:
            if path.parts[0] == "tests" and path.parts[1] not in ("support", file.parts[1]):
                continue
            names = [path, path.with_suffix("")] if "/" in text else [path]
            if len(path.parts) > 3:
                names.append(path.parent)
            if any(f"/{name}".endswith(f"/{text}") for name in names):
                return True
        return False

    def _is_edited_input(self, file: PurePath) -> bool:
        if file.parts[0] not in ("README.md", "docs", "notebooks", "tests"):
            return False
        return not pieces_of(self._old / file) <= pieces_of(self._new / file)


def defined_by(statement: ast.stmt) -> Iterator[tuple[str, ast.stmt]]:
    match statement:
        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
            yield name, statement
            if "autouse" in decorators_of(statement):
                yield WHOLE_FILE, statement
        case ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name)) if name != "pytestmark":
            yield name, statement
        case ast.Import(aliases):
            for alias in aliases:
                yield alias.asname or alias.name.partition(".")[0], ast.Import([alias])
        case ast.ImportFrom(module, aliases, level):
            for alias in aliases:
                yield alias.asname or alias.name, ast.ImportFrom(module, [alias], level)
        case ast.Expr(ast.Constant()):
            pass
        case _:
            yield WHOLE_FILE, statement


def decorators_of(statement: ast.stmt) -> str:
    return " ".join(map(ast.unparse, getattr(statement, "decorator_list", ())))


def parts_of(node: ast.AST) -> set[str]:
    return set(map(ast.dump, ast.iter_child_nodes(node)))


def pieces_of(path: Path) -> set[str]:
    """Returns the examples, statements or lines of a file. Adding one is no edit."""
    text = text_of(path)
    if path.suffix == ".md":
        return set(re.findall(r"(?ms)^(?:<!-- not run[^\n]*\n+)?```.*?^```$", text))
    if path.suffix == ".ipynb" and text:
        cells = json.loads(text)["cells"]
        return {"".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"}
    return parts_of(ast.parse(text)) if path.suffix == ".py" else set(text.splitlines())


def docstrings_of(root: Path, file: PurePath) -> Iterator[tuple[str, str]]:
    """Yields the full names and the texts of a module's docstrings that have examples."""
    waiting = [(module_of(file), ast.parse(text_of(root / file)))]
    for name, node in waiting:
        if ">>>" in (text := ast.get_docstring(node) or ""):
            yield name, text
        kinds = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)
        waiting += [(f"{name}.{part.name}", part) for part in node.body if isinstance(part, kinds)]


def examples_of(docstring: str) -> str:
    examples = doctest.DocTestParser().get_examples(docstring)
    return "".join(example.source + example.want for example in examples)


def scopes_of(file: PurePath) -> list[PurePath]:
    """Returns the files whose fixtures a file can use."""
    return [file, *(folder / "conftest.py" for folder in file.parents)]


def file_of(module: str) -> PurePath:
    return PurePath("tests", f"{module.replace('.', '/')}.py")


def module_of(file: PurePath) -> str:
    return ".".join(file.with_suffix("").parts[1:]).removesuffix(".__init__")


def text_of(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""
