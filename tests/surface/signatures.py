"""The public signatures, for the tests of rules that hold for all of them."""

from __future__ import annotations

import importlib
import inspect
import re
from functools import cache
from typing import Any

from pabal import settings
from surface.arguments import visible_names
from surface.offered import MODULES, RETURNED

# Users get their objects, but no public module exports the classes.
UNEXPORTED = ("pabal.cluster.asyncio_clients", "pabal.fixtures.applications")


@cache
def entry_points() -> dict[Any, dict[str, inspect.Parameter]]:
    """The parameters of all public functions, constructors and methods."""
    modules = map(importlib.import_module, (*MODULES, *UNEXPORTED))
    found = {}
    for one in (getattr(module, name) for module in modules for name in module.__all__):
        members = vars(one) if inspect.isclass(one) else {"__init__": one}
        for name, member in members.items():
            is_written = inspect.isfunction(member) and member.__code__.co_filename.endswith(".py")
            if is_written and (name in ("__init__", "__call__") or not name.startswith("_")):
                found[one if name == "__init__" else member] = {
                    **inspect.signature(member).parameters
                }
    return found


@cache
def keywords() -> dict[Any, dict[str, str]]:
    """The annotations of what users call, by argument. It includes those behind ``**``."""
    internal = {path.rpartition(".")[2] for path in RETURNED} - {"Group"}
    found: dict[Any, dict[str, str]] = {}
    for entry, parameters in entry_points().items():
        if entry.__qualname__ in internal or entry.__name__.startswith(("pabal_", "pytest_")):
            continue
        found[entry] = {name: str(one.annotation) for name, one in parameters.items()}
        for kind in re.findall(r"Unpack\[(\w+)\]", str(found[entry])):
            options = (vars(settings) | visible_names(entry))[kind].__annotations__
            found[entry] |= {name: str(annotation) for name, annotation in options.items()}
    return found
