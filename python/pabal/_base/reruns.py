"""Closes the cluster or console of a notebook's cell when another run of the cell replaces it.

The garbage collector cannot do that: IPython keeps what it has displayed, and a console has threads
that refer to it.
"""

from __future__ import annotations

import gc
import os
import sys
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from types import FunctionType, ModuleType
from typing import Any, Protocol

from pabal._base.cells import Run, current_run

__all__ = ["forget", "replacing"]

_DEPTH = 4  # How far lists, dicts and objects in variables are searched.


class _Closable(Protocol):
    def close(self) -> object: ...


@dataclass
class _Start:
    run: Run
    claims: list[object]  # Ports and the folder.
    may_close: bool


_starts: weakref.WeakKeyDictionary[_Closable, _Start] = weakref.WeakKeyDictionary()
# Kept until the cell ends: collecting a cluster would leave its workers running.
_replaced: set[_Closable] = set()


@contextmanager
def replacing(
    new: _Closable, *, port: object, folder: object = None, has_data: bool = False
) -> Iterator[None]:
    """Start ``new`` in this block, in place of what earlier runs of the cell have started.

    An earlier one is closed at once if it has the same ``port`` or ``folder``.
    Otherwise it is closed after the cell, unless a variable still holds it. One that ``has_data``
    is left alone if no variable ever held it, because it is then in use in some other way.
    """
    if "IPython" not in sys.modules or not (run := current_run()).is_cell:
        yield
        return
    wanted: list[object] = [one for one in (port if isinstance(port, Sequence) else [port]) if one]
    if isinstance(folder, str | os.PathLike):
        wanted.append(os.path.abspath(folder))
    earlier = {
        old: start
        for old, start in _starts.items()
        if type(old) is type(new) and run.repeats(start.run)
    }
    for old, start in earlier.items():
        if any(one in start.claims for one in wanted):
            _close(old)
    yield
    _replaced.update(earlier)
    _starts[new] = _Start(run, wanted, may_close=not has_data)
    _shell().events.register("post_run_cell", _after_cell)


def forget(closed: _Closable) -> None:
    """Note that something has been closed."""
    _starts.pop(closed, None)


def _after_cell(_: object) -> None:
    _shell().events.unregister("post_run_cell", _after_cell)
    held = _held_ids() if _starts else set()
    for old, start in list(_starts.items()):
        if id(old) in held:
            start.may_close = True
        elif old in _replaced and start.may_close and old in _starts:
            _close(old)
    _replaced.clear()


def _close(old: _Closable) -> None:
    forget(old)
    old.close()
    print(f"Closed the {type(old).__name__.lower()} of an earlier run of this cell.")


def _held_ids() -> set[int]:
    """Returns the ids of the objects in the user's variables, apart from IPython's history."""
    shell = _shell()
    hidden = shell.user_ns_hidden
    level = [value for name, value in shell.user_ns.items() if hidden.get(name) is not value]
    seen = {id(shell), id(shell.user_ns)}
    for _ in range(_DEPTH):
        level = [one for one in filter(gc.is_tracked, level) if id(one) not in seen]
        seen.update(map(id, level))
        functions = [one for one in level if type(one) is FunctionType]
        level = gc.get_referents(*filter(_is_container, level))
        for function in functions:  # Not their globals, which lead everywhere.
            level += [function.__defaults__, function.__kwdefaults__, *(function.__closure__ or ())]
    return seen


def _is_container(value: object) -> bool:
    # The topics and clients of a replaced cluster linger until their cells run again.
    kind = type(value)
    is_ours = str(kind.__module__).startswith("pabal.")
    return not is_ours and not issubclass(kind, ModuleType | FunctionType | type)


def _shell() -> Any:
    return sys.modules["IPython"].get_ipython()
