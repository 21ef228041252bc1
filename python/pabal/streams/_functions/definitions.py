"""Finds the source of a function or class, and the statements that define the names in it."""

import ast
import contextlib
import inspect
import linecache
import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from importlib.util import find_spec, resolve_name
from types import CodeType, FunctionType
from typing import Any, NamedTuple

from pabal._host.cells import cells_run_in

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_NAMED = (*_FUNCTIONS, ast.ClassDef)
_OWN_SCOPES = (*_FUNCTIONS, ast.Lambda, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
_FILLING = ("add", "append", "extend", "insert", "setdefault", "update")


class Import(NamedTuple):
    """What an import statement gives a name to."""

    module: str  # It begins with dots if the import is relative.
    path: tuple[str, ...] = ()  # The name within that module, if any.


type Bindings = Mapping[str, Sequence[ast.AST | Import]]


@dataclass(frozen=True)
class Scope:
    """The names that a module, a notebook or a function defines, each with what defines it."""

    bindings: Bindings
    space: Mapping[str, Any] = field(default_factory=dict)  # The globals of a module.
    outer: Scope | None = None

    def within(self, node: ast.AST) -> Scope:
        """Return the scope of the parts of a node that stands in this one."""
        return Scope(_bindings_in(node), outer=self) if isinstance(node, _OWN_SCOPES) else self

    def having(self, name: str) -> Scope:
        """Return the nearest scope that defines a name, or else that of the module."""
        return self if name in self.bindings or self.outer is None else self.outer.having(name)

    def definitions(self, name: str) -> Sequence[ast.AST | Import]:
        """Return what defines a name. If a script defines a function twice, only one is in use."""
        found, value = self.bindings.get(name, ()), self.space.get(name)
        line = value.__code__.co_firstlineno if isinstance(value, FunctionType) else None
        in_use = [one for one in found if isinstance(one, _FUNCTIONS) and _first_line(one) == line]
        return in_use or found

    @property
    def package(self) -> str:
        """The package from which relative imports start."""
        if self.outer is not None:
            return self.outer.package
        return getattr(self.space.get("__spec__"), "parent", "")

    def module_of(self, imported: Import) -> str:
        """Return the full name of the module of an import that stands in this scope."""
        return resolve_name(imported.module, self.package) if self.package else imported.module


class Definition(NamedTuple):
    """A function or class in its source."""

    node: ast.AST
    scope: Scope  # In which it stands.
    owner: ast.ClassDef | None  # The class of a method.


def definition_of(value: FunctionType | type) -> Definition | None:
    """Return where a function or class is defined, unless it has no source."""
    try:
        lines, index = inspect.findsource(value)
    except OSError, TypeError:
        return None
    tree = _parsed("".join(lines))
    name = value.__name__ if isinstance(value, type) else value.__code__.co_name
    paths = _paths_to(index + 1, tree)
    if not (found := [path for path in paths if getattr(path[-1], "name", "<lambda>") == name]):
        return None
    if isinstance(value, type):
        path, space = found[0], module_space(value.__module__)
    else:
        path, space = _with_code(found, value.__code__), value.__globals__
    *around, node = path
    scope = _scope_of(space, tree)
    for outer in around:
        scope = scope.within(outer)
    owner = around[-1] if around and isinstance(around[-1], ast.ClassDef) else None
    return Definition(node, scope, owner)


def module_space(name: str) -> Mapping[str, Any]:
    """Return the globals of a module. One that has not been imported is only found, not run."""
    if (module := sys.modules.get(name)) is not None:
        return vars(module)
    with contextlib.suppress(ImportError, ValueError):
        if (spec := find_spec(name)) is not None:
            folders = spec.submodule_search_locations
            return {"__spec__": spec, "__file__": spec.origin, "__path__": folders}
    return {}


def module_scope(name: str) -> Scope:
    """Return the scope of a module. Without its source, the scope defines nothing."""
    space = module_space(name)
    file = space.get("__file__") or ""
    linecache.checkcache(file)
    return _scope_of(space, _parsed("".join(linecache.getlines(file, dict(space)))))


def _scope_of(space: Mapping[str, Any], tree: ast.Module) -> Scope:
    bindings = dict(_bindings_in(tree))
    for cell in cells_run_in(space):  # The last cell that defines a name counts.
        bindings |= _bindings_in(_parsed(cell))
    return Scope(bindings, space)


@lru_cache(maxsize=1024)
def _parsed(text: str) -> ast.Module:
    """Return the syntax tree without docstrings. It has no comments and no layout anyway."""
    try:
        tree = ast.parse(text)
    except SyntaxError:  # Such as a cell that has never run.
        return ast.Module()
    for node in ast.walk(tree):
        if isinstance(node, _NAMED) and ast.get_docstring(node, clean=False) is not None:
            del node.body[0]
    return tree


def _first_line(node: Any) -> int:
    """Return the line on which Python takes a node to begin: that of its first decorator."""
    return int([*getattr(node, "decorator_list", ()), node][0].lineno)


def _paths_to(line: int, node: ast.AST) -> Iterator[list[ast.AST]]:
    """Yield each function or class that begins on a line, after the nodes that it stands in."""
    for child in ast.iter_child_nodes(node):
        if hasattr(child, "end_lineno") and not _first_line(child) <= line <= child.end_lineno:
            continue
        if isinstance(child, (*_NAMED, ast.Lambda)) and _first_line(child) == line:
            yield [child]
        yield from ([child, *path] for path in _paths_to(line, child))


def _with_code(found: list[list[ast.AST]], code: CodeType) -> list[ast.AST]:
    """Of several lambdas on one line, return the innermost whose body has all of the code."""
    spans = [
        ((line, column), (end_line, end_column))
        for line, end_line, column, end_column in code.co_positions()
        if end_column  # Instructions that Python adds by itself have no width.
    ]

    def has_code(path: list[ast.AST]) -> bool:
        if not isinstance(node := path[-1], ast.Lambda):
            return True
        body = node.body
        first, last = (body.lineno, body.col_offset), (body.end_lineno, body.end_col_offset)
        return all(first <= start and end <= last for start, end in spans)

    return max(filter(has_code, found), key=len, default=found[0])


@lru_cache(maxsize=1024)
def _bindings_in(node: ast.AST) -> Bindings:
    found: defaultdict[str, list[ast.AST | Import]] = defaultdict(list)
    for child in ast.iter_child_nodes(node):
        for name, definition in _bound(child):
            found[name] += [] if definition is None else [definition]
    for name, statement in _amended(node):
        if name in found or isinstance(node, ast.Module):
            found[name].append(statement)
    if not isinstance(node, ast.Module):
        for shared in ast.walk(node):
            for name in shared.names if isinstance(shared, ast.Global | ast.Nonlocal) else ():
                found.pop(name, None)
    return dict(found)


def _bound(node: ast.AST) -> Iterator[tuple[str, ast.AST | Import | None]]:
    """Yield the names that a node binds in the scope around it, each with its definition if any."""
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            yield node.name, node
        case ast.Import():
            for alias in node.names:
                module = alias.name if alias.asname else alias.name.partition(".")[0]
                yield alias.asname or module, Import(module)
        case ast.ImportFrom():
            module = "." * node.level + (node.module or "")
            yield from ((one.asname or one.name, Import(module, (one.name,))) for one in node.names)
        case ast.Assign():
            yield from ((name, node) for target in node.targets for name in _names_in(target))
        case ast.AnnAssign() | ast.AugAssign() | ast.NamedExpr():
            yield from ((name, node) for name in _names_in(node.target))
        case ast.For() | ast.AsyncFor() | ast.comprehension():
            yield from ((name, node.iter) for name in _names_in(node.target))
        case ast.withitem():
            yield from ((name, node) for name in _names_in(node.optional_vars))
        case ast.TypeAlias():
            yield node.name.id, node
        case ast.arg(arg=name) | ast.ExceptHandler(name=str(name)) | ast.MatchAs(name=str(name)):
            yield name, None
    if not isinstance(node, (*_OWN_SCOPES, ast.ClassDef)):
        for child in ast.iter_child_nodes(node):
            yield from _bound(child)


def _amended(node: ast.AST) -> Iterator[tuple[str, ast.AST]]:
    """Yield the statements of a scope that fill an object, each after the object's name."""
    for child in ast.iter_child_nodes(node):
        filled: list[Any] = []
        match child:
            case ast.Assign():
                filled = child.targets
            case ast.AugAssign():
                filled = [child.target]
            case ast.Expr(ast.Call(ast.Attribute(attr=method) as called)) if method in _FILLING:
                filled = [called]
        for target in filled:
            while isinstance(target, ast.Attribute | ast.Subscript):
                if isinstance(target := target.value, ast.Name):
                    yield target.id, child
        if not isinstance(child, (*_OWN_SCOPES, ast.ClassDef)):
            yield from _amended(child)


def _names_in(target: ast.AST | None) -> Iterator[str]:
    match target:
        case ast.Name():
            yield target.id
        case ast.Starred():
            yield from _names_in(target.value)
        case ast.Tuple() | ast.List():
            for one in target.elts:
                yield from _names_in(one)
