"""Chooses free ports, and keeps them for the servers that will listen on them."""

import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from pabal._host.forks import keep_from_children

__all__ = ["free_port", "reserve_port"]


def reserve_port(host: str, port: int) -> tuple[socket.socket, socket.socket]:
    """Return both ends of an idle connection from a port, or from a free one for 0.

    The system gives the port to no other program, a server with ``SO_REUSEADDR`` can listen on it,
    and without a server, connections are refused. A socket that is only bound would do on Linux,
    but on macOS it keeps the server from binding, and lets connections time out.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    own = keep_from_children(socket.socket(family))
    try:
        # gVisor reads this option only in bind(). But if macOS sees it there, it counts the ports
        # of connections as free.
        own.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, port != 0 or sys.platform == "linux")
        own.bind((host, port))
        own.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, True)
        with keep_from_children(socket.socket(family)) as listener:
            listener.bind((host, 0))
            listener.listen()
            own.connect(listener.getsockname())
            return own, keep_from_children(listener.accept()[0])
    except BaseException:
        own.close()
        raise


@contextmanager
def free_port(wanted: int = 0) -> Iterator[int]:
    """Yield a port of 127.0.0.1 for a server that starts soon: ``wanted``, or any for 0.

    Raises
    ------
    OSError
        If the wanted port is in use.

    Examples
    --------
    >>> with free_port() as first, free_port() as second:
    ...     first == second
    False
    """
    own, peer = reserve_port("127.0.0.1", wanted)
    # The end that closes first lingers in TIME_WAIT, where its port goes to no other program.
    first, last = (peer, own) if wanted else (own, peer)
    with last, first:
        yield own.getsockname()[1]
