"""The public signatures, for the tests of rules that hold for all of them."""

import ast
import importlib
import inspect
import pkgutil
import re
import sys
from annotationlib import Format, get_annotations
from contextlib import suppress
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

from pabal._client import settings

_PUBLIC_NAMES = Path(__file__).with_name("public_names.txt").read_text(encoding="utf-8").split()
MODULES = sorted({name.rpartition(".")[0] for name in _PUBLIC_NAMES})
# Classes whose objects come from pabal's own calls: their constructors are internal.
RETURNED = (
    "pabal.Broker",
    "pabal.Clock",
    "pabal.Fault",
    "pabal.Group",
    "pabal.Job",
    "pabal.Link",
    "pabal.PartitionState",
    "pabal.Rack",
    "pabal.Record",
    "pabal.RecordMetadata",
    "pabal.balancing.Plan",
    "pabal.cluster.ConnectedCluster",
    "pabal.cluster.RemoteBroker",
    "pabal.cluster.timeline.Comparison",
    "pabal.cluster.timeline.Timeline",
    "pabal.tables.Player",
    "pabal.explore.Advice",
    "pabal.cluster.Requests",
    "pabal.search.Found",
    "pabal.simulation.HistoryEvent",
    "pabal.simulation.Progress",
    "pabal.streams.Context",
    "pabal.streams.Drops",
    "pabal.streams.Expr",
    "pabal.streams.Flow",
    "pabal.streams.Grouped",
    "pabal.streams.Running",
    "pabal.streams.Stream",
    "pabal.streams.Table",
    "pabal.streams.TableView",
    "pabal.streams.TestClock",
    "pabal.streams.Windowed",
    "pabal.tables.Row",
    "pabal.tables.RowHeaders",
    "pabal.tables.Rows",
    "pabal.tables.TopicConfig",
)
# Users get their objects, but no public module exports the classes.
UNEXPORTED = ("pabal.admin._links", "pabal.cluster._aio", "pabal._testing.applications")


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
                    **inspect.signature(member, annotation_format=Format.STRING).parameters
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
            options = (vars(settings) | visible_names(entry))[kind]
            found[entry] |= get_annotations(options, format=Format.STRING)
    return found


def visible_names(function: Any) -> dict[str, Any]:
    """The names that the annotations of a function or class can use."""
    owners = reversed(function.__mro__) if inspect.isclass(function) else [inspect.unwrap(function)]
    modules = (sys.modules.get(getattr(owner, "__module__", "")) for owner in owners)
    return {name: value for one in modules if one for name, value in _names_in(one).items()}


@cache
def _names_in(module: ModuleType) -> dict[str, Any]:
    """Includes what it imports from pabal for type checkers, so that a function may move."""
    names = {}
    is_ours = module.__name__.startswith("pabal.") and str(module.__file__).endswith(".py")
    for node in ast.walk(ast.parse(inspect.getsource(module) if is_ours else "")):
        if isinstance(node, ast.ImportFrom) and re.match(
            r"pabal\.(?!_client.settings)", node.module or ""
        ):
            for one in node.names:
                with suppress(AttributeError):  # Only a stub has it.
                    value = pkgutil.resolve_name(f"{node.module}:{one.name}")
                    names[one.asname or one.name] = value
    return names | {name: getattr(module, name) for name in vars(module).copy()}  # Some are lazy.
