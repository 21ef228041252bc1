"""Spreads the parts of a large file over the processors."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import closing
from functools import partial
from itertools import islice

from pabal._host.daemon_threads import DaemonThreads

_AHEAD_COUNT = 4


def map_ahead[Item, Result](
    work: Callable[[Item], Result], items: Iterable[Item]
) -> Iterator[Result]:
    """Like `map`, but threads work on the next items meanwhile. The first one needs no thread.

    That saves time only if the work releases the interpreter lock.

    Examples
    --------
    >>> list(map_ahead(str.upper, "tea"))
    ['T', 'E', 'A']
    """
    items = iter(items)
    yield from map(work, islice(items, 1))
    pending: deque[Future[Result]] = deque()
    with closing(DaemonThreads("pabal-file")) as threads:
        for item in items:
            pending.append(threads.submit(partial(work, item)))
            if len(pending) == _AHEAD_COUNT:
                yield pending.popleft().result()
    while pending:
        yield pending.popleft().result()
