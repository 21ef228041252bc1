"""One rendering of a page: its address, and the readings that it shows."""

from collections.abc import Callable
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, unquote, urlencode

from pabal._base import real_time
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import duration_text, notice
from pabal._console.source import Source
from pabal._console.watch import Seen, Subject, Watch

__all__ = ["ANY_SCREEN", "Screen", "Visit", "address"]


def address(*segments: object, **query: object) -> str:
    """Return the address of a page, without the parameters that are None or empty.

    Examples
    --------
    >>> address("groups", "a/b", sort="-lag", page=None)
    '#/groups/a%2Fb?sort=-lag'
    """
    path = "/".join(quote(str(segment), safe="") for segment in segments)
    given = {name: value for name, value in query.items() if value not in (None, "")}
    return f"#/{path}?{urlencode(given)}" if given else f"#/{path}"


class Screen(NamedTuple):
    """A browser's tab or a notebook's output. Each has searches of its own."""

    id: str
    follows: bool  # Its list of records moves with the topic. In a tab, rows wait to be clicked.


ANY_SCREEN = Screen("", follows=True)


class _Pending(Exception):
    """A panel needs a subject that has not been read yet."""


class Visit:
    """What a page knows. It waits for first readings until ``patience`` has passed, in all."""

    def __init__(
        self, place: str, source: Source, watch: Watch, patience: float, screen: Screen = ANY_SCREEN
    ) -> None:
        path, _, query = place.removeprefix("#").partition("?")
        self.segments = [unquote(segment) for segment in path.strip("/").split("/")]
        self.query = dict(parse_qsl(query))
        self.source = source
        self.screen = screen
        self.is_complete = True  # No panel waits for its first reading.
        self.interval = 1.0  # Seconds until the page is rendered again; pages may lower it.
        self._watch = watch
        self._deadline = real_time.monotonic() + patience
        self._outdated: list[Seen[Any]] = []

    def here(self, **changes: object) -> str:
        """Return this page's address with other parameters; None removes one."""
        return address(*self.segments, **{**self.query, **changes})

    def get[**P, T](self, what: Subject[P, T], /, *args: P.args, **_: P.kwargs) -> T:
        """Return the last value of a subject. Without one, the `panel` says why."""
        seen = self._look(what, args)
        value = seen.value_or(_Pending())
        if seen.error or seen.is_overdue:
            self._outdated.append(seen)
        return value

    def peek[**P, T](self, what: Subject[P, T], /, *args: P.args, **_: P.kwargs) -> Seen[T]:
        """Return the last reading of a subject that a panel can do without."""
        return self._look(what, args)

    def panel(self, title: str, content: Callable[[], Child], *, kind: str = "") -> Element:
        """Return a section of the page. A failed reading or a bug empties only this one."""
        self._outdated = []
        try:
            body = content()
        except _Pending:
            body = tag("p", "Reading…", class_="empty pending")
        except Exception as error:
            body = notice("bad", self._watch.explain(error))
        heading = title and tag("h2", title)
        return tag("section", heading, self._age(), body, class_=f"panel {kind}".strip())

    def _look[T](self, what: Subject[..., T], args: tuple[object, ...]) -> Seen[T]:
        seen = self._watch.look(what, args, real_time.time_until(self._deadline))
        self.is_complete &= not seen.is_pending
        return seen

    def _age(self) -> Child:
        if not self._outdated:
            return None
        oldest = min(self._outdated, key=lambda seen: seen.read_at or 0)
        age = duration_text(real_time.monotonic() - (oldest.read_at or 0))
        silent = "the cluster or the schema registry" if self.source.registry else "the cluster"
        return notice("warn", f"As of {age} ago: {oldest.error or f'{silent} does not answer'}")
