"""Pages in a notebook. A thread pushes them, because a busy kernel reads no messages.

A view is two outputs: a widget, and a still copy that the widget hides. A widget ends with its
kernel; the still copy is what the saved notebook shows. Without anywidget it is the only output.
"""

import importlib.util
import logging
import re
import threading
import uuid
from collections.abc import Mapping
from typing import Any, NamedTuple, Protocol

from pabal._base import real_time
from pabal._base.libraries import library
from pabal._console.assets import static_file, style_sheet
from pabal._console.markup.elements import Element, html_of, tag
from pabal._console.markup.parts import muted
from pabal._console.page_request import Screen
from pabal._console.site import Site
from pabal._console.static_pages import still_html, still_page
from pabal._host.cells import ipython_shell
from pabal.errors import PabalError

__all__ = ["Output", "Pages", "Still", "View", "Views", "display_link", "is_in_kernel"]

_MOST_LIVE = 8  # A cell that is run again does not tell the kernel that its old output is gone.
_PATIENCE = 1.0  # For the first and the last picture.
_STILL_SECONDS = 1.0
_LONGEST_REST = 5.0
# A saved notebook lacks the id by which Jupyter finds the output to update.
_RELOADED = "After a reload, saving keeps an older picture. To save this one, run the cell again."

_log = logging.getLogger("pabal.console")


class Views:
    """The outputs of a console that are being kept up to date."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._live: list[Output] = []
        self._is_closed = False

    def display(self, place: str) -> None:
        """Show a page below the running cell."""
        if self._is_closed:
            raise PabalError("the console is closed")
        if not is_in_kernel():  # A terminal would print a line for each change.
            print("A view needs a notebook. For a browser, call open() of the console.")
            return
        self._site.refresh()
        self._live.append(Output(_SitePages(self._site), place))
        if len(self._live) > _MOST_LIVE:
            self._live.pop(0).end(f"only the last {_MOST_LIVE} views move; run the cell again", 0)

    def close(self) -> None:
        """Bring all outputs up to date for the last time."""
        self._is_closed = True
        if self._live:
            self._site.refresh()
        deadline = real_time.monotonic() + _PATIENCE
        while self._live:
            self._live.pop().end("the console is closed", real_time.time_until(deadline))


class View:
    """A page of a console, which is live when a notebook displays it."""

    def __init__(self, views: Views, place: str) -> None:
        self._views, self._place = views, place

    def _ipython_display_(self) -> None:
        self._views.display(self._place)

    def __repr__(self) -> str:
        return f"<pabal console view {self._place}>"


class Still(NamedTuple):
    """The copy of a page that a saved notebook shows."""

    page: Element
    text: str  # For a viewer without HTML.


class Pages(Protocol):
    """What an `Output` shows."""

    style: str

    @property
    def still_seconds(self) -> float:
        """The least time between two still copies. Each makes the notebook lay itself out anew."""

    def render(self, place: str) -> tuple[Element, float]:
        """Return a page, and the seconds until it is worth rendering again."""

    def still(self, place: str, patience: float) -> Still:
        """Return a page without the parts that need a kernel."""

    def act(self, name: str, texts: Mapping[str, str]) -> dict[str, Any]:
        """Run an action, and return its outcome for the script."""

    def set_shown(self, is_shown: bool) -> None:
        """Note whether a browser has the output."""


class _SitePages:
    still_seconds = _STILL_SECONDS

    def __init__(self, site: Site) -> None:
        self.style = style_sheet()
        self._site = site
        self._screen = Screen(uuid.uuid4().hex, follows=True)

    def render(self, place: str) -> tuple[Element, float]:
        rendered = self._site.render(place, screen=self._screen)
        return rendered.tree, rendered.interval

    def still(self, place: str, patience: float) -> Still:
        page = still_page(self._site, place, patience, self._screen)
        return Still(page, f"<pabal console view {place}>")

    def act(self, name: str, texts: Mapping[str, str]) -> dict[str, Any]:
        return self._site.act(name, texts)

    def set_shown(self, is_shown: bool) -> None:
        pass  # A site reads only what is being rendered.


class Output:
    """A page below the running cell, which a thread keeps up to date."""

    def __init__(self, pages: Pages, place: str) -> None:
        self._pages, self._place = pages, place
        self._id = uuid.uuid4().hex
        self._trouble = ""
        self._wake, self._ended = threading.Event(), threading.Event()
        self._is_shown = True
        self._loads: set[float] = set()  # When each browser's page that shows it was loaded.
        self._rests_until = 0.0  # So that a slow browser can catch up.
        self._display = library("IPython.display", "ipython")
        self._still, self._still_at = "", 0.0
        first = self._new_still(_PATIENCE)
        has_widgets = importlib.util.find_spec("anywidget")
        self._widget: Any = _widget(self._id, pages.style) if has_widgets else None
        if self._widget:
            self._widget.on_msg(self._received)
            self._push()
            self._display.display(self._widget)
        self._display.display(first, raw=True, display_id=self._id)
        self._thread = threading.Thread(target=self._follow, name="pabal-view", daemon=True)
        self._thread.start()

    def refresh(self) -> None:
        """Render the page now."""
        self._wake.set()

    def end(self, reason: str, patience: float) -> None:
        """Show the page for the last time."""
        self._ended.set()
        self._wake.set()
        self._thread.join()
        self._trouble = f"Not live: {reason}"
        self._update_still(patience)
        if self._widget:
            self._push()
            self._widget.trouble = self._trouble

    def _follow(self) -> None:
        interval: float | None = _STILL_SECONDS
        while not self._ended.is_set():
            self._wake.wait(interval if self._is_shown else None)
            self._ended.wait(real_time.time_until(self._rests_until))
            self._wake.clear()
            try:
                interval = self._push() if self._widget else _STILL_SECONDS
                if real_time.monotonic() >= self._still_at + self._pages.still_seconds:
                    self._update_still(0)
            except Exception:
                _log.exception("showing %s has failed", self._place)
                interval = None  # Until the viewer goes elsewhere.

    def _push(self) -> float:
        place = self._place
        tree, interval = self._pages.render(place)
        page = {"address": place, "html": html_of(tree)}
        if not page.items() <= self._widget.page.items():
            self._widget.page = {**page, "time": real_time.monotonic()}
        return interval

    def _update_still(self, patience: float) -> None:
        if still := self._new_still(patience):
            self._display.update_display(still, raw=True, display_id=self._id)

    def _new_still(self, patience: float) -> dict[str, str] | None:
        """Returns None if the page has not changed, so that a saved notebook stays saved."""
        page, text = self._pages.still(self._place, patience)
        if self._trouble:
            page.append(tag("footer", self._trouble))
        before, self._still, self._still_at = self._still, html_of(page), real_time.monotonic()
        if before == self._still:
            return None
        if importlib.util.find_spec("anywidget"):
            html = still_html([page], self._pages.style, data_widget=self._id)
        else:
            advice = muted("For links and buttons: pip install anywidget")
            html = still_html([page, advice], self._pages.style)
        return {"text/html": html, "text/plain": text}

    def _received(self, _: object, message: dict[str, Any], __: object) -> None:
        if "name" in message:
            threading.Thread(target=self._act, args=[message], daemon=True).start()
            return
        if "late" in message:
            self._rests_until = real_time.monotonic() + min(message["late"], _LONGEST_REST)
            return
        if "loaded" in message:
            self._loads.add(message["loaded"])
            if len(self._loads) > 1:
                self._widget.trouble = self._trouble or _RELOADED
        self._place = str(message.get("address", self._place))
        self._is_shown = bool(message.get("shown", True))
        self._pages.set_shown(self._is_shown)
        self._wake.set()

    def _act(self, message: dict[str, Any]) -> None:
        if self._ended.is_set():
            outcome = {"ok": False, "html": '<div class="bad"><p>This view has ended.</p></div>'}
        else:
            outcome = self._pages.act(message["name"], message["fields"])
        self._widget.send({"id": message["id"], **outcome})
        self._wake.set()


def display_link(url: str) -> bool:
    """Show a link to the console below the running cell, and return whether there is a cell."""
    if not is_in_kernel():
        return False
    link = tag("a", "Open the console", href=url, target="_blank", rel="noopener")
    note = " (works once, within two minutes; on JupyterHub it needs jupyter-server-proxy)"
    html = html_of(tag("p", link, note))
    library("IPython.display", "ipython").display({"text/html": html}, raw=True)
    return True


def is_in_kernel() -> bool:
    """Return whether this process is the kernel of a notebook."""
    return hasattr(ipython_shell(), "kernel")


def _widget(still_id: str, style: str) -> Any:
    anywidget, traitlets = library("anywidget", "anywidget"), library("traitlets", "anywidget")
    # anywidget takes a single module.
    modules = map(static_file, ("page.js", "motion.js", "widget.js"))
    script = re.sub(r"(?m)^import .*", "", "".join(modules))
    members = {
        "_esm": script,
        "_css": style,
        "still": traitlets.Unicode(still_id).tag(sync=True),
        "page": traitlets.Dict().tag(sync=True),
        "trouble": traitlets.Unicode().tag(sync=True),
        "__repr__": lambda _: "",
    }
    return type("ConsoleWidget", (anywidget.AnyWidget,), members)()
