"""Notices when a process has too few open files left for the brokers in it."""

import errno
import logging
import os
import resource

__all__ = ["warn_of_few_descriptors"]

_ROOM = 16  # Descriptors for a topic and its first clients.

_log = logging.getLogger("pabal")


def warn_of_few_descriptors() -> None:
    """Warn if the brokers will soon close new connections, since clients cannot learn why."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    reserve = min(max(128, limit // 16), limit // 4)  # As in cpp/os/descriptor_limit.cc.
    if 0 < limit - reserve <= _next_descriptor(limit) + _ROOM:
        _log.warning(
            "this process has nearly reached its limit of %d open files, so its brokers may "
            "refuse connections: raise it with ulimit -n, or close other clusters and clients",
            limit,
        )


def _next_descriptor(limit: int) -> int:
    try:
        descriptor = os.open(os.devnull, os.O_RDONLY)
    except OSError as error:
        return limit if error.errno == errno.EMFILE else 0
    os.close(descriptor)
    return descriptor
