"""Closes the cluster or console of a notebook's cell when another run of the cell replaces it.

The garbage collector cannot do that: IPython keeps what it has displayed, and a console has threads
that refer to it. Returning the earlier cluster again would be wrong if the arguments have changed,
and always closing it would delete the data of a user who collects clusters in a list. So it is
closed after the cell, with a message, if a variable once referred to it and none does now.

A variable that holds a topic keeps its cluster open, because the topic stands for the data. A
client does not. A cluster whose port or folder is needed is closed first, or the start would fail.
Nothing is closed outside IPython.
"""

import gc
import os
import sys
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from types import FunctionType, ModuleType
from typing import Any, Protocol

from pabal._base.arguments import TopicHandle
from pabal._host.cells import Run, current_run

__all__ = ["forget", "replacing"]

_DEPTH = 4  # How far lists, dicts and objects in variables are searched.


class _Closable(Protocol):
    def close(self) -> object: ...


@dataclass
class _Start:
    run: Run
    claims: list[object]  # Ports and the folder.
    may_close: bool
    is_announced: bool = False  # The user knows that a topic keeps it open.


_starts: weakref.WeakKeyDictionary[_Closable, _Start] = weakref.WeakKeyDictionary()
# Kept until they are closed: collecting a cluster would leave its workers running.
_replaced: set[_Closable] = set()


@contextmanager
def replacing(
    new: _Closable, *, port: object, folder: object = None, has_data: bool = False
) -> Iterator[None]:
    """Start ``new`` in this block, in place of what earlier runs of the cell have started.

    An earlier one is closed at once if it has the same ``port`` or ``folder``.
    Otherwise it is closed after the cell, unless a variable holds it or one of its topics. One that
    ``has_data`` is left alone if no variable ever held it, since it is then used in another way.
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
            # A plain variable is about to be assigned again, but a list is not.
            if kept := [one for one in _held(only_collected=True)[1] if one._owner is old]:
                raise RuntimeError(
                    "the cluster of an earlier run of this cell has the same port or data_dir, and "
                    f"its topic {kept[0]._name} is still kept: close that cluster, or use others"
                )
            _close(old)
    yield
    _replaced.update(earlier)
    _starts[new] = _Start(run, wanted, may_close=not has_data)
    _shell().events.register("post_run_cell", _after_cell)


def forget(closed: _Closable) -> None:
    """Note that something has been closed."""
    _starts.pop(closed, None)
    _replaced.discard(closed)


def _after_cell(_: object) -> None:
    _shell().events.unregister("post_run_cell", _after_cell)
    held, topics = _held() if _starts else (set(), [])
    for old, start in list(_starts.items()):
        if id(old) in held:
            start.may_close = True
            _replaced.discard(old)
        elif not start.may_close:
            _replaced.discard(old)
        elif old in _replaced:
            if not (names := sorted({topic._name for topic in topics if topic._owner is old})):
                _close(old)
            elif not start.is_announced:
                start.is_announced = True
                print(f"Kept the earlier cluster, since a variable holds its topic {names[0]}.")


def _close(old: _Closable) -> None:
    forget(old)
    old.close()
    print(f"Closed the {type(old).__name__.lower()} of an earlier run of this cell.")


def _held(*, only_collected: bool = False) -> tuple[set[int], list[TopicHandle]]:
    """Returns the ids of the objects in the user's variables, and the topics among them.

    IPython's history does not count. With ``only_collected``, a topic must be inside something.
    """
    shell = _shell()
    hidden = shell.user_ns_hidden
    level = [value for name, value in shell.user_ns.items() if hidden.get(name) is not value]
    seen = {id(shell), id(shell.user_ns)}
    topics: list[TopicHandle] = []
    for depth in range(_DEPTH):
        if depth or not only_collected:
            topics += [one for one in level if issubclass(type(one), TopicHandle)]
        level = [one for one in filter(gc.is_tracked, level) if id(one) not in seen]
        seen.update(map(id, level))
        functions = [one for one in level if type(one) is FunctionType]
        level = gc.get_referents(*filter(_is_container, level))
        for function in functions:  # Not their globals, which lead everywhere.
            level += [function.__defaults__, function.__kwdefaults__, *(function.__closure__ or ())]
    return seen, topics


def _is_container(value: object) -> bool:
    # The clients of a replaced cluster linger until their cells run again.
    kind = type(value)
    is_ours = str(kind.__module__).startswith("pabal.")
    return not is_ours and not issubclass(kind, ModuleType | FunctionType | type)


def _shell() -> Any:
    return sys.modules["IPython"].get_ipython()
