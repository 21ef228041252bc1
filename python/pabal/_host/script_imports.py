"""Tells when a worker process imports its parent's script, and calls back when that has ended.

With the start methods ``spawn`` and ``forkserver``, `multiprocessing` runs the top level of the
script again, so that the worker can find its functions. pabal's own workers do the same.
"""

import weakref
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

from pabal._base.loaded import loaded

__all__ = ["call_after_import", "importing_script", "is_importing_script"]

_own_imports: list[ExitStack] = []


class _Flag:
    """A true value whose deletion can be observed."""


@contextmanager
def importing_script() -> Iterator[None]:
    """Mark the block in which a worker of pabal imports the script."""
    with ExitStack() as callbacks:
        _own_imports.append(callbacks)
        try:
            yield
        finally:
            _own_imports.pop()


def is_importing_script() -> bool:
    """Return whether this process is a worker, or a fork server, that is importing the script."""
    return bool(_own_imports) or "_inheriting" in _process_attributes()


def call_after_import(callback: Callable[[], object]) -> None:
    """Call ``callback`` when the present import has ended, before a fork server forks."""
    if _own_imports:
        _own_imports[-1].callback(callback)
        return
    # multiprocessing has no hook for that moment, but it deletes this attribute then.
    attributes = _process_attributes()
    if not isinstance(attributes["_inheriting"], _Flag):
        attributes["_inheriting"] = _Flag()
    weakref.finalize(attributes["_inheriting"], callback)


def _process_attributes() -> dict[str, object]:
    current_process = loaded("multiprocessing.process", "current_process", None)
    return {} if current_process is None else vars(current_process())
