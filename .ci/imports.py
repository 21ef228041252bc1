"""Reads from the sources which modules of the package a Python file imports."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1] / "python" / "pabal"


def module_name(path: Path) -> str:
    """Returns a name such as ``cluster._topic``; that of a package is ``cluster``."""
    return ".".join(path.relative_to(PACKAGE).with_suffix("").parts).removesuffix(".__init__")


@cache
def modules() -> dict[str, Path]:
    return {module_name(path): path for path in sorted(PACKAGE.rglob("*.py"))}


def imported_names(node: ast.AST, *, is_deferred: bool = False) -> Iterator[tuple[str, bool]]:
    """The full names that a module imports, and whether each is lazy or only for type checkers."""
    match node:
        case ast.Import(aliases, is_lazy):
            yield from ((alias.name, is_deferred or bool(is_lazy)) for alias in aliases)
        case ast.ImportFrom(module, aliases, level, is_lazy):
            assert level == 0, f"a relative import: {ast.unparse(node)}"
            yield from ((f"{module}.{one.name}", is_deferred or bool(is_lazy)) for one in aliases)
        case ast.If(ast.Name("TYPE_CHECKING"), body, otherwise):
            for child in (*body, *otherwise):
                yield from imported_names(child, is_deferred=is_deferred or child in body)
        case _:
            for child in ast.iter_child_nodes(node):
                if not isinstance(child, ast.expr):
                    yield from imported_names(child, is_deferred=is_deferred)


@cache
def imports_of(module: str) -> list[tuple[str, bool]]:
    return list(imported_names(ast.parse(modules()[module].read_bytes())))


@cache
def modules_used_by(path: Path) -> set[str]:
    """Returns the modules whose names a file imports, or spells out as in ``pabal.Topic``."""
    source = path.read_text(encoding="utf-8")
    names = {name for name, _ in imported_names(ast.parse(source, path))}
    if "pabal" in names:
        # This also finds the names in the programs that tests keep in strings.
        names.update(re.findall(r"\bpabal(?:\.\w+)+", source))
    return {module for name in names for module in _modules_behind(name)}


def _modules_behind(full_name: str) -> Iterator[str]:
    """Yields the module that offers a name, and those from which it has imported that name."""
    package, *parts = full_name.split(".")
    if package != "pabal" or not parts:
        return
    length = 0
    while length < len(parts) and ".".join(parts[: length + 1]) in modules():
        length += 1
    module = ".".join(parts[:length]) or "__init__"
    yield module
    if length < len(parts):
        yield ".".join(parts[: length + 1])  # It may be a module that has been deleted.
        for imported in dict(imports_of(module)):
            if imported.endswith(f".{parts[length]}") and imported != full_name:
                yield from _modules_behind(imported)
