"""The small parts of pages: links, badges, notices, figures, and values as text."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Literal

from pabal._base.display import duration_text
from pabal._console.markup.elements import Child, Element, tag

__all__ = [
    "NOTHING",
    "badge",
    "count_text",
    "duration_text",
    "empty",
    "facts",
    "figures",
    "link",
    "muted",
    "notice",
    "time_text",
]

Tone = Literal["good", "warn", "bad", "info", "plain"]

NOTHING = "\N{EN DASH}"  # In place of a value that is unknown.


def link(text: Child, address: str) -> Element:
    """Return a link to a page of the console."""
    return tag("a", text, href=address)


def badge(tone: Tone, text: str) -> Element:
    """Return a state in a word or two."""
    return tag("span", text, class_=f"badge {tone}")


def notice(tone: Tone, *text: Child) -> Element:
    """Return a sentence that must not be overlooked."""
    return tag("p", *text, class_=f"notice {tone}")


def muted(*text: Child) -> Element:
    """Return text of less importance."""
    return tag("span", *text, class_="muted")


def empty(*text: Child) -> Element:
    """Return the sentence that stands in a panel with nothing to show."""
    return tag("p", *text, class_="empty")


def figures(values: Mapping[str, Child]) -> Element:
    """Return a row of large numbers with their names."""
    return _definitions(values, "figures")


def facts(values: Mapping[str, Child]) -> Element:
    """Return a list of names and values."""
    return _definitions(values, "facts")


def _definitions(values: Mapping[str, Child], kind: str) -> Element:
    pairs = (tag("div", tag("dt", name), tag("dd", value)) for name, value in values.items())
    return tag("dl", pairs, class_=kind)


def count_text(count: int | None) -> str:
    """Return a number exactly, with commas."""
    return NOTHING if count is None else f"{count:,}"


def time_text(seconds: float, form: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Return seconds since 1970 in the console's time zone, which the foot of each page names."""
    try:
        return datetime.fromtimestamp(seconds, UTC).astimezone().strftime(form)
    except OverflowError, OSError, ValueError:
        return f"{seconds:.0f} s since 1970"
