"""Writes a module for each import path in python/earlier_paths.txt: ``earlier_paths.py FOLDER``.

They are files, and not an import hook, so that type checkers and editors find them too.
"""

from __future__ import annotations

import ast
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from textwrap import indent

SOURCES = Path(__file__).parents[1] / "python"

# Both paths lead to one module object, so that a patch through either of them takes effect.
ALIAS = """\
import importlib
import sys
import typing

if typing.TYPE_CHECKING:
{imports}
elif __name__ == "__main__":
    import runpy

    runpy.run_module("{module}", run_name="__main__", alter_sys=True)
else:
    sys.modules[__name__] = importlib.import_module("{module}")"""


def read_table() -> dict[str, list[str]]:
    """Returns what each earlier module stands for: entries ``MODULE`` and ``MODULE:NAME``."""
    table: dict[str, list[str]] = defaultdict(list)
    for line in (SOURCES / "earlier_paths.txt").read_text(encoding="utf-8").splitlines():
        if words := line.partition("#")[0].split():
            table[f"pabal.{words[0]}"] += [f"pabal.{entry}" for entry in words[1:]]
    return dict(table)


def path_of(module: str) -> Path:
    return Path(*module.split("."))


def public_names(module: str) -> Iterator[str]:
    """Unlike ``import *``, this includes the definitions that ``__all__`` omits."""
    path = SOURCES / path_of(module)
    source = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
    for node in ast.parse(source.read_bytes()).body:
        match node:
            case ast.Assign([ast.Name("__all__")], names):
                yield from ast.literal_eval(names)
            case (
                ast.ClassDef(name)
                | ast.FunctionDef(name)
                | ast.AsyncFunctionDef(name)
                | ast.Assign([ast.Name(name)])
                | ast.AnnAssign(ast.Name(name))
            ) if not name.startswith("_") or name == "__version__":
                yield name


def imports_of(entry: str) -> Iterator[str]:
    module, _, name = entry.partition(":")
    if not name:
        for each in sorted(set(public_names(module))):
            yield f"from {module} import {each} as {each}"
        return
    name, _, earlier_name = name.partition("=")
    yield f"from {module} import {name} as {name}"
    if earlier_name:
        yield f"{earlier_name} = {name}"


def code_of(entries: list[str]) -> str:
    imports = "\n".join(line for entry in entries for line in imports_of(entry))
    match entries:
        case [module] if ":" not in module:
            return ALIAS.format(module=module, imports=indent(imports, "    "))
    return imports


def write(folder: Path) -> None:
    files: dict[Path, list[str]] = defaultdict(list)
    for module, entries in read_table().items():
        path = path_of(module)
        files[path.with_suffix(".py")].append(code_of(entries))
        if not (SOURCES / path.parent / "__init__.py").exists():  # The whole package has moved.
            files[path.parent / "__init__.py"].append(f"from . import {path.name} as {path.name}")
    for path, code in files.items():
        (folder / path.parent).mkdir(parents=True, exist_ok=True)
        lines = [
            '"""An earlier import path. Generated from python/earlier_paths.txt."""',
            "",
            *code,
        ]
        (folder / path).write_text("\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    write(Path(sys.argv[1]))
