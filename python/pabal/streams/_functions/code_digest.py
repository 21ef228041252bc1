"""A digest of a user's function that changes when the function is edited.

It covers the syntax trees of the function and of the definitions that it uses in the user's own
code, and the constants that closures, defaults and `partial` bind. It never covers the value of a
global, which may come from the environment.
"""

import ast
import contextlib
import hashlib
import inspect
import re
import sys
from collections.abc import Iterable
from datetime import date, time, timedelta, tzinfo
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import cache, partial
from operator import attrgetter, itemgetter
from pathlib import Path
from types import BuiltinMethodType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from pabal.streams._functions.definitions import (
    Import,
    Scope,
    definition_of,
    module_scope,
    module_space,
)

_CONSTANTS = (
    *(type(None), int, float, complex, str, bytes, Decimal, Fraction, range, slice),
    *(date, time, timedelta, attrgetter, itemgetter),
)

type Dotted = tuple[str, ...]  # A name, and the attributes after it.


class Code(NamedTuple):
    """What a start knows of the function of a step."""

    digest: str | None  # None if the function has no source.
    without_source: frozenset[str]  # The functions whose edits cannot be noticed.


def code_of(function: object, *methods: str) -> Code:
    """Return the code of a function, or that of a class of which a step calls some methods.

    Examples
    --------
    >>> code_of(partial(round, ndigits=1)) == code_of(partial(round, ndigits=2))
    False
    """
    reader = _Reader(_calling_package(), methods)
    text = reader.text_of((function, *(getattr(function, name) for name in methods)))
    reader.read_members()
    if reader.without_source and not reader.texts:
        return Code(None, frozenset(reader.without_source))
    texts = repr([text, *sorted(reader.texts)]).encode(errors="backslashreplace")
    return Code(hashlib.sha256(texts).hexdigest()[:16], frozenset(reader.without_source))


class _Reader:
    """Collects the ``texts`` of all definitions that a value leads to."""

    def __init__(self, own_package: str, attributes: Iterable[str]) -> None:
        self.texts: set[str] = set()
        self.without_source: set[str] = set()
        self._own_package = own_package
        self._attributes = set(attributes)  # The names after a dot in all that has been read.
        self._members: list[tuple[str, ast.AST, Scope]] = []  # Of classes; not known to be used.
        self._seen: dict[object, object] = {}  # It keeps values alive, so no id is used twice.

    def text_of(self, value: Any) -> str:
        """Return the constants that a value is or binds, and read the code that it has."""
        if isinstance(value, _CONSTANTS):
            return repr(value)
        if (parts := _parts_of(value)) is not None:
            texts = map(self.text_of, parts)
            return f"({' '.join(sorted(texts) if isinstance(value, frozenset) else texts)})"
        if not self._is_new(id(value), value):
            return ""
        wrapped = inspect.getattr_static(value, "__wrapped__", None)
        text = "" if wrapped is None else self.text_of(wrapped)
        if isinstance(value, FunctionType):
            is_own = self._is_own(value.__globals__.get("__name__"))
            return text + (self._function_text(value) if is_own else _name_of(value))
        kind = value if isinstance(value, type) else type(value)
        if not self._is_own(kind.__module__):
            return text + _name_of(value)
        if (found := definition_of(kind)) is not None:
            self._read(found.node, found.scope)
        else:  # A class of a notebook does not know its cell.
            self._follow(module_scope(kind.__module__), (kind.__name__,))
        return text + self.text_of(inspect.getattr_static(kind, "__call__", None))

    def read_members(self) -> None:
        """Read the methods and fields that the code names, until these name no further ones."""
        while used := [one for one in self._members if one[0] in self._attributes]:
            self._members = [one for one in self._members if one not in used]
            for _, node, scope in used:
                self._read(node, scope)

    def _function_text(self, function: FunctionType) -> str:
        if (found := definition_of(function)) is None:
            self.without_source.add(function.__qualname__)
            return ""
        closure = _closure_of(function)
        # What a closure binds counts by its value, if it has one that can be compared.
        known: dict[str, list[Import]] = {
            name: [Import(value.__name__)] if isinstance(value, ModuleType) else []
            for name, value in closure.items()
            if isinstance(value, (*_CONSTANTS, FunctionType, ModuleType))
        }
        self._read(found.node, Scope(known, outer=found.scope))
        if found.owner is not None:
            self._read(found.owner, found.scope)
        defaults = (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
        return ast.dump(found.node) + self.text_of((*defaults, *closure.values()))

    def _read(self, node: ast.AST, scope: Scope) -> None:
        """Add a definition, and those of the names in it."""
        if not self._is_new(node, node):
            return
        if not isinstance(node, ast.ClassDef):
            self.texts.add(ast.dump(node))
            self._follow_names(node, scope)
            return
        in_order = []  # It gives the members of an enum their values.
        for part in (*node.decorator_list, *node.bases, *node.keywords, *node.body):
            if name := _optional_member(part, node):
                self._members.append((name, part, scope))
            elif not isinstance(part, ast.Pass):
                self._read(part, scope)
                in_order += [ast.dump(part)] if isinstance(part, ast.Assign) else []
        self.texts.add("".join(in_order))

    def _follow_names(self, node: ast.AST, scope: Scope) -> None:
        if isinstance(node, ast.Attribute):
            self._attributes.add(node.attr)
        if path := _dotted(node):
            self._attributes.update(path[1:])
            self._follow(scope, path)
            return
        for child in ast.iter_child_nodes(node):
            self._follow_names(child, scope.within(node))

    def _follow(self, scope: Scope, path: Dotted) -> None:
        """Read what a name means in a scope."""
        name, rest = path[0], path[1:]
        scope = scope.having(name)
        for one in scope.definitions(name):
            if not isinstance(one, Import):
                self._read(one, scope)
            elif self._is_own(module := scope.module_of(one)):
                self._follow_import(module, one.path + rest)
            else:
                self.texts.add(f"{name} is {'.'.join([module, *one.path])}")
        if name in scope.bindings:
            return
        for one in scope.definitions("*"):
            if isinstance(one, Import):
                self._follow_import(scope.module_of(one), path)
        if isinstance(value := scope.space.get(name), FunctionType):
            self.text_of(value)  # It was typed at a prompt, or its module has no source.

    def _follow_import(self, module: str, path: Dotted) -> None:
        if path and self._is_own(module) and self._is_new((module, path), path):
            scope = module_scope(module)
            self._follow(scope, path)
            if scope.package == module:
                self._follow_import(f"{module}.{path[0]}", path[1:])

    def _is_new(self, key: object, kept: object) -> bool:
        is_new = key not in self._seen
        self._seen.setdefault(key, kept)
        return is_new

    def _is_own(self, module: object) -> bool:
        """Return whether a module is the user's: of the program's package, or not installed."""
        name = str(module).partition(".")[0]
        if name == "pabal" or name in sys.stdlib_module_names:
            return False
        if name in ("__main__", self._own_package):
            return True
        space = module_space(name)
        places = space.get("__path__") or filter(None, [space.get("__file__")])
        return not any(_has_installed_packages(Path(place).parent) for place in places)


def _parts_of(value: Any) -> Iterable[object] | None:
    """Return the parts of a value that cannot change; None for other values."""
    match value:
        case tuple() | frozenset():
            return value
        case frozendict():
            return value.items()
        case Enum():
            return value.name, value.value
        case re.Pattern():
            return value.pattern, value.flags
        case tzinfo():
            return [getattr(value, "key", None) or value.tzname(None)]
        case partial():
            return value.func, value.args, *sorted(value.keywords.items())
        case MethodType():
            return value.__func__, value.__self__
        case BuiltinMethodType() if isinstance(value.__self__, (*_CONSTANTS, re.Pattern)):
            return value.__name__, value.__self__
    return None


def _name_of(value: object) -> str:
    """A library's function counts by its name alone, so an upgrade of the library is no edit."""
    if not (inspect.isroutine(value) or isinstance(value, type)):
        return ""
    is_pabals = str(getattr(value, "__module__", "")).startswith("pabal.")
    return "" if is_pabals else str(getattr(value, "__name__", ""))


def _closure_of(function: FunctionType) -> dict[str, object]:
    values = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with contextlib.suppress(ValueError):  # It has no value yet.
            values[name] = cell.cell_contents
    return values


def _optional_member(node: ast.AST, owner: ast.ClassDef) -> str:
    """Return the name of a member that counts only if the code names it.

    These are fields, and plain methods unless a base class may call them.
    """
    match node:
        case ast.AnnAssign(target=ast.Name(id=name)):
            return name
        case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) if not owner.bases:
            return "" if name.startswith("__") and name.endswith("__") else name
    return ""


def _dotted(node: ast.AST) -> Dotted:
    match node:
        case ast.Name(ctx=ast.Load()):
            return (node.id,)
        case ast.Attribute() if path := _dotted(node.value):
            return (*path, node.attr)
    return ()


def _calling_package() -> str:
    """Return the top-level package of the code that has called pabal."""
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__name__", "").startswith("pabal."):
        frame = frame.f_back
    space = frame.f_globals if frame else {}
    return str(getattr(space.get("__spec__"), "name", "")).partition(".")[0]


@cache
def _has_installed_packages(folder: Path) -> bool:
    return folder.name.endswith("-packages") or any(folder.glob("*.dist-info"))
