"""Answers the two questions of the script: what a page looks like, and what an action did.

The server and the notebook's widget only carry these messages.
"""

import base64
import hashlib
from collections.abc import Mapping
from typing import Any, NamedTuple

from pabal import errors
from pabal._console.actions import ACTIONS
from pabal._console.actions.action import Outcome
from pabal._console.markup.elements import Element, html_of, tag
from pabal._console.markup.parts import empty, link, notice
from pabal._console.page_request import ANY_SCREEN, Screen, Visit, address
from pabal._console.pages import ROUTES
from pabal._console.pages.frame import Page, framed
from pabal._console.source import Source
from pabal._console.watch import Watch
from pabal._http.server import Route

__all__ = ["Rendered", "Site"]

_PATIENCE = 0.15  # A first reading that is this quick spares the viewer an empty panel.
_QUICK_INTERVAL = 0.1
_LOST_ANSWERS = (errors.NetworkError, errors.RequestTimedOutError, TimeoutError)


class Rendered(NamedTuple):
    """A page at one moment."""

    title: str
    tree: Element
    is_complete: bool
    interval: float  # Seconds until it is worth rendering again.


class Site:
    """The pages and actions of one console."""

    def __init__(self, source: Source) -> None:
        self.source = source
        self._watch = Watch(source)
        self._routes = [Route("GET", path, page) for path, page in ROUTES.items()]

    def render(
        self,
        place: str,
        patience: float = _PATIENCE,
        *,
        with_actions: bool = True,
        screen: Screen = ANY_SCREEN,
    ) -> Rendered:
        """Return the page at an address, from the last readings."""
        source = self.source if with_actions else self.source.as_read_only()
        visit = Visit(place, source, self._watch, patience, screen)
        try:
            page = self._page(visit)
        except Exception as error:  # Outside its panels. The menu stays.
            page = Page("Error", [notice("bad", self._watch.explain(error))])
        is_quick = self._watch.is_hurried or not visit.is_complete
        interval = _QUICK_INTERVAL if is_quick else visit.interval
        return Rendered(page.title, framed(visit, page), visit.is_complete, interval)

    def has_page(self, place: str) -> bool:
        """Return whether an address is that of a page."""
        segments = Visit(place, self.source, self._watch, 0).segments
        return any(route.match(segments) is not None for route in self._routes)

    def page_message(
        self, place: str, known_version: str, screen: Screen = ANY_SCREEN
    ) -> dict[str, Any]:
        """Return a page for the script, without its HTML if the script has that."""
        title, tree, _, interval = self.render(place, screen=screen)
        html = html_of(tree)
        version = hashlib.blake2b(html.encode(errors="replace"), digest_size=12).hexdigest()
        message = {"title": title, "version": version, "interval": interval}
        return message if version == known_version else {**message, "html": html}

    def act(self, name: str, texts: Mapping[str, str]) -> dict[str, Any]:
        """Run an action with the fields of a form, and return its outcome for the script."""
        try:
            outcome = self._run(name, texts)
        except Exception as error:
            is_refusal = isinstance(error, RuntimeError | IndexError)  # Those of a `Cluster`.
            text = str(error) if is_refusal else self._watch.explain(error)
            if isinstance(error, _LOST_ANSWERS) and ACTIONS[name].writes:
                text = f"{text.rstrip('.')}. It may have been done; check before you press again."
            return {"ok": False, "html": html_of(tag("div", tag("p", text), class_="bad"))}
        python = outcome.python and tag("pre", outcome.python, class_="python")
        shown = tag("p", outcome.message), python
        tone = "warn" if outcome.is_partial else "good"
        message = {"ok": True, "html": html_of(tag("div", shown, class_=tone)), "go": outcome.go}
        if outcome.file:
            file_name, content = outcome.file
            return {**message, "file": file_name, "base64": base64.b64encode(content).decode()}
        return message

    def refresh(self) -> None:
        """Let pages wait, as far as they are patient, for readings that begin from now on."""
        self._watch.hurry()

    def close(self) -> None:
        """Stop reading, and close the clients."""
        self._watch.close()

    def _page(self, visit: Visit) -> Page:
        for route in self._routes:
            if (arguments := route.match(visit.segments)) is not None:
                page = route.handler(visit, **arguments)
                assert isinstance(page, Page)
                return page
        way_out = empty("There is no such page. ", link("Go to the overview.", address()))
        return Page("Not found", [visit.panel("", lambda: way_out)])

    def _run(self, name: str, texts: Mapping[str, str]) -> Outcome:
        if (action := ACTIONS.get(name)) is None:
            raise ValueError(f"there is no action {name!r}")
        try:
            return action.perform(self.source, texts)
        finally:
            if action.writes:
                self._watch.hurry()
