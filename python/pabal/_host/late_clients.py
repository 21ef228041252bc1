"""Ends the clients that the program's exit handlers have opened.

Python calls exit handlers in reverse order, and ignores those that are registered meanwhile. That
of `ending` is registered with the first client, so it runs too early for these, or never. This one
is registered by ``import pabal``. It cannot replace the other, which has to run before `logging`
and `tempfile` clean up.
"""

import atexit

from pabal._base.loaded import loaded

__all__: list[str] = []


@atexit.register
def _end() -> None:
    if end_all := loaded("pabal._host.ending", "end_all"):
        end_all()
