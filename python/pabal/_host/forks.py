"""Sockets that the child of a fork lets go of; the twin of ``cpp/os/private_descriptors.h``.

The child's copies would keep ports and connections alive after the parent has closed them.
"""

import os
import socket
import weakref

from pabal._base.loaded import loaded

__all__ = ["fork_server_pid", "keep_from_children"]


_kept: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def keep_from_children[S: socket.socket](own: S) -> S:
    """Return the socket. In the child of a fork it will be neither bound nor connected.

    Examples
    --------
    >>> keep_from_children(socket.socket()).close()
    """
    _kept.add(own)
    return own


def fork_server_pid() -> int:
    """Return the process id of the fork server of `multiprocessing`, or 0 if it has not started."""
    server = loaded("multiprocessing.forkserver", "_forkserver")
    return getattr(server, "_forkserver_pid", None) or 0


def _let_go() -> None:
    # Replaced instead of closed, because files and event loops may still refer to the numbers.
    if descriptors := {one.fileno() for one in _kept} - {-1}:
        with socket.socket() as unused:
            for descriptor in descriptors:
                os.dup2(unused.fileno(), descriptor, inheritable=False)
    _kept.clear()


os.register_at_fork(after_in_child=_let_go)
