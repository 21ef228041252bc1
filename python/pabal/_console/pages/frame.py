"""What all pages have in common: the menu, the heading with its tabs, and the foot."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from pabal._base import real_time
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import badge, link, time_text
from pabal._console.page_request import Visit, address

__all__ = ["Page", "framed", "topic_page"]

_MENU = (
    *("topics", "groups", "brokers", "transactions", "links"),
    *("connectors", "streams", "schemas", "security"),
)


@dataclass(frozen=True)
class Page:
    """A title and panels. ``beside`` stands next to the title; ``tabs`` has their addresses."""

    title: str
    panels: Sequence[Child]
    beside: Child = None
    tabs: Mapping[str, str] = field(default_factory=dict)


def topic_page(topic: str, *panels: Child) -> Page:
    """Return one of the tabs of a topic."""
    tabs = {
        name.title(): address("topics", topic, name) for name in ("records", "keys", "settings")
    }
    return Page(topic, panels, tabs={"Partitions": address("topics", topic), **tabs})


def framed(visit: Visit, page: Page) -> Element:
    """Return a page with all that surrounds it."""
    section = visit.segments[0]
    menu = {"Overview": address()} | {name.title(): address(name) for name in _MENU}
    is_inner = section in _MENU and len(visit.segments) > 1
    return tag(
        "div",
        tag(
            "header",
            tag("span", "pabal", class_="brand"),
            _links("Sections", menu, address(section), "menu"),
            visit.source.read_only and badge("plain", "read-only"),
        ),
        tag(
            "main",
            tag(
                "div",
                is_inner and tag("span", link(section.title(), address(section)), class_="trail"),
                tag("h1", page.title, tabindex=-1),
                page.beside,
                class_="title",
            ),
            bool(page.tabs) and _links("Tabs", page.tabs, address(*visit.segments[:3]), "tabs"),
            tag("div", page.panels, class_="panels"),
        ),
        tag(
            "footer",
            tag("span", visit.source.servers.replace(",", ", ")),
            tag("span", f"Times are in {time_text(real_time.since_1970(), '%Z')}"),
        ),
        class_="page",
    )


def _links(label: str, addresses: Mapping[str, str], current: str, kind: str) -> Element:
    links = (
        tag("a", text, href=target, aria_current=target == current and "page")
        for text, target in addresses.items()
    )
    return tag("nav", links, class_=kind, aria_label=label)
