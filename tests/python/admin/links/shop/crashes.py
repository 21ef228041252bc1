"""Lets a broker crash in the middle of an operation of the link."""

import itertools
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from unittest import mock

from pabal.admin._links.session import Session


@contextmanager
def after_change(count: int, action: Callable[[], None]) -> Iterator[None]:
    """Calls ``action`` when an operation has changed settings of links so many times."""
    changes = itertools.count(1)

    def counting(change: Callable[..., None]) -> Callable[..., None]:
        def counted(*arguments: object) -> None:
            change(*arguments)
            if next(changes) == count:
                action()

        return counted

    with ExitStack() as stack:
        for name in ("alter_link", "alter_topics"):
            stack.enter_context(mock.patch.object(Session, name, counting(getattr(Session, name))))
        yield
