"""HTML and SVG as trees, in which whatever users wrote can only be text."""

import copy
from collections.abc import Iterable
from xml.etree.ElementTree import Element as Element
from xml.etree.ElementTree import tostring

from pabal._base.display import printable

__all__ = ["html_of", "tag"]

type Child = Element | str | int | Iterable[Child] | None

_SHOWN_ATTRIBUTES = ("title", "aria-label", "placeholder")


def tag(name: str, /, *children: Child, **attributes: object) -> Element:
    r"""Return an element. Control characters in its text become escapes.

    Children and attributes that are None or False are left out. An attribute is written as
    ``aria_label`` or ``class_``. Only ``pre`` keeps line ends and tabs, and ``textarea`` all.

    Examples
    --------
    >>> print(html_of(tag("p", "<b>\u202e", [tag("i", 1), None], class_="note", hidden=False)))
    <p class="note">&lt;b&gt;\u202e<i>1</i></p>
    """
    element = Element(name)
    for key, value in attributes.items():
        if value is not None and value is not False:
            attribute = key.rstrip("_").replace("_", "-")
            text = "" if value is True else str(value)
            element.set(attribute, printable(text) if attribute in _SHOWN_ATTRIBUTES else text)
    _append(element, children)
    return element


def html_of(element: Element) -> str:
    """Return an element as HTML."""
    return tostring(element, encoding="unicode", method="html")


def _append(parent: Element, children: Iterable[Child]) -> None:
    for child in children:
        if isinstance(child, Element):
            parent.append(child)
        elif child is None or child is False:
            continue
        elif not isinstance(child, (str, int)):
            _append(parent, child)
        elif len(parent):
            parent[-1] = copy.copy(parent[-1])  # A subject may keep it for the next rendering.
            parent[-1].tail = (parent[-1].tail or "") + _visible(str(child), parent.tag)
        else:
            parent.text = (parent.text or "") + _visible(str(child), parent.tag)


def _visible(text: str, within: str) -> str:
    if within == "textarea":
        return text
    if within == "pre":
        return "\n".join("\t".join(map(printable, line.split("\t"))) for line in text.split("\n"))
    return printable(text)
