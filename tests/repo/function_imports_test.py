"""A file shows at its top what it needs, unless that is an optional library."""

import ast
import re
import sys
import tomllib
from functools import cache

from imports import imported_names, modules
from support.package import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
REQUIRED = {re.split("[<>=~]", one)[0].replace("-", "_") for one in PROJECT["dependencies"]}
# A worker's exit needs these, and only a program that has imported them has workers.
EXCUSED = {("_host.ending", "multiprocessing")}


@cache
def tree_of(module: str) -> ast.Module:
    return ast.parse(modules()[module].read_bytes())


@cache
def needs_an_extra(full_name: str) -> bool:
    package, _, name = full_name.partition(".")
    if package != "pabal":
        return package not in REQUIRED | sys.stdlib_module_names
    module = name if name in modules() else name.rpartition(".")[0]
    for node in tree_of(module).body if module in modules() else ():
        match node:
            case ast.Assign(value=ast.Call(ast.Name("library"))):
                return True
            case ast.Import(is_lazy=0) | ast.ImportFrom(is_lazy=0):
                if any(needs_an_extra(imported) for imported, _ in imported_names(node)):
                    return True
    return False


def test_a_function_imports_only_what_needs_an_extra() -> None:
    wrong = {
        f"{module}.{function.name} imports {imported}"
        for module in modules()
        for function in ast.walk(tree_of(module))
        if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef)
        for imported, _ in imported_names(function)
        if not needs_an_extra(imported) and (module, imported.partition(".")[0]) not in EXCUSED
    }
    assert sorted(wrong) == []
