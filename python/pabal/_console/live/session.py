"""One output of a live picture, from its display to its end."""

import logging
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import parse_qs

from pabal._base import real_time
from pabal._console.assets import style_sheet
from pabal._console.live import page
from pabal._console.live.actions import ACTIONS
from pabal._console.live.bench import Bench, Subject
from pabal._console.live.changes import changes, lost_records
from pabal._console.live.client_cards import FIRST_ADDRESS
from pabal._console.live.news import THREAD_NAME, News, as_own_thread
from pabal._console.live.scene import SceneReader, TopicGoneError
from pabal._console.markup.elements import Element
from pabal._console.notebook import Output, Still
from pabal._console.watch import EXPECTED
from pabal._host import ending

__all__ = ["Session"]

# In seconds.
_BUSY_INTERVAL, _QUIET_INTERVAL = 0.2, 1.0
_BUSY_AFTER_CHANGE = 2.0
_BUSY_STILL_INTERVAL = 10.0
_UNSEEN_LIMIT = 3.0  # Moving a cell removes its output for a moment.
# The pause after a reading is at least so many times the processor time that it took.
_BUSY_FACTOR, _QUIET_FACTOR = 4, 100

_log = logging.getLogger("pabal")


class Session:
    """Follows the cluster in a thread, and serves the widget its pages and actions."""

    def __init__(self, subject: Subject) -> None:
        self.style = style_sheet("style/base.css", "style/notebook.css", "live.css")
        self._wake, self._closing = threading.Event(), threading.Event()
        self._close_lock = threading.Lock()
        self._is_released = False
        self._output: Output | None = None
        self._python = ""
        self._changed_at = real_time.monotonic()
        self._unseen_since: float | None = None
        self._bench = Bench(subject, News(self._wake.set))
        self._reader = SceneReader(self._bench)
        self._scene = self._reader.read()
        self._bench.sender.partition_count = self._scene.partition_count
        _log.addFilter(_is_not_shown)
        self._thread = threading.Thread(target=self._follow, name=THREAD_NAME, daemon=True)
        self._thread.start()
        subject.backend.services.append(self.close)
        subject.backend.deletion_listeners.append(self._before_deletion)
        ending.register(self, ending.Stage.CONSOLES, lambda session, _: session.close())

    @property
    def is_closed(self) -> bool:
        """Whether the picture has ended, or is about to."""
        return self._closing.is_set()

    @property
    def still_seconds(self) -> float:
        """The least time between two still copies."""
        return _BUSY_STILL_INTERVAL if self._is_busy else 0.0

    def display(self) -> None:
        """Show the picture below the running cell."""
        self._output = Output(self, FIRST_ADDRESS)

    def render(self, place: str) -> tuple[Element, float]:
        """Return the page, and the seconds until its still copy may need an update."""
        query = parse_qs(place.partition("?")[2])
        key = query["key"][0] if "key" in query else None
        tree = page.drawn(self._bench, self._scene, self._python, key, is_live=not self.is_closed)
        return tree, _QUIET_INTERVAL if self._is_busy else 3600

    def still(self, place: str, patience: float) -> Still:
        """Return the page without buttons."""
        tree = page.drawn(self._bench, self._scene, "", None, is_live=False)
        return Still(tree, f"<live picture of {self._bench.subject.topic}>")

    def act(self, name: str, texts: Mapping[str, str]) -> dict[str, Any]:
        """Run the action of a button. Its outcome becomes a part of the page."""
        if name == page.CLOSE:
            self.close()
            return {"ok": True}
        number = self._bench.news.reserve()
        try:
            if name not in ACTIONS:
                raise ValueError(f"there is no action {name!r}")
            with as_own_thread():
                outcome = ACTIONS[name].perform(self._bench, texts)
        except (*EXPECTED, RuntimeError, IndexError, TypeError) as error:
            self._bench.news.add("bad", f"That did not work: {error}")
            return {"ok": False}
        else:
            self._python = outcome.python or ""
            if outcome.message:
                self._bench.news.add("plain", outcome.message, number)
            return {"ok": True}
        finally:
            self._changed_at = real_time.monotonic()
            self._wake.set()

    def set_shown(self, is_shown: bool) -> None:
        """Note whether a browser has the picture. Without one, the picture soon closes."""
        self._unseen_since = None if is_shown else real_time.monotonic()

    def close(self, reason: str = "the picture is closed; run its cell again") -> None:
        """End all threads, clients and faults of the picture. Closing again has no effect."""
        self._closing.set()
        self._wake.set()
        if threading.current_thread() is not self._thread:
            self._thread.join()
        with self._close_lock:
            if self._is_released:
                return
            self._is_released = True
            ending.unregister(self)
            if not (backend := self._bench.subject.backend).is_closed:
                with suppress(ValueError):  # The cluster is calling its services.
                    backend.services.remove(self.close)
            backend.deletion_listeners.remove(self._before_deletion)
            self._reader.close()
            self._bench.close()
            if self._output:
                self._output.end(reason, 0)

    def _before_deletion(self, topic: str) -> None:
        """The producer would create the topic again, and a late repair would disturb the cell."""
        if topic == self._bench.subject.topic:
            self.close("a cell has asked to delete or replace the topic")

    @property
    def _is_busy(self) -> bool:
        return real_time.monotonic() < self._changed_at + _BUSY_AFTER_CHANGE

    def _follow(self) -> None:
        cost, news = 0.0, self._bench.news.latest
        while True:
            self._closing.wait(max(_BUSY_INTERVAL, _BUSY_FACTOR * cost))
            if not self._is_busy:
                self._wake.wait(max(_QUIET_INTERVAL, _QUIET_FACTOR * cost))
            self._wake.clear()
            if self._closing.is_set():
                return
            if (since := self._unseen_since) and real_time.monotonic() > since + _UNSEEN_LIMIT:
                return self.close()
            began = time.thread_time()
            try:
                self._read()
            except TopicGoneError:
                return self.close("the topic was deleted")
            except (*EXPECTED, RuntimeError) as error:
                return None if self._closing.is_set() else self.close(str(error))
            cost = time.thread_time() - began
            if news is not (news := self._bench.news.latest):
                self._changed_at = real_time.monotonic()
            if self._output and self._is_busy:
                self._output.refresh()

    def _read(self) -> None:
        before, scene, news = self._scene, self._reader.read(), self._bench.news
        self._bench.forget_started_brokers()
        if scene == before:
            return
        for tone, text in changes(before, scene):
            news.add(tone, text)
        for record, text in lost_records(scene):
            self._bench.sender.mark_lost(record)
            news.add("bad", text)
        self._bench.sender.partition_count = scene.partition_count
        self._scene, self._changed_at = scene, real_time.monotonic()


def _is_not_shown(record: logging.LogRecord) -> bool:
    """The picture shows the outages that its clients would warn of, below some other cell."""
    return record.threadName != THREAD_NAME or record.levelno > logging.WARNING
