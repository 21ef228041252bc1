"""Pages as they are at one moment, without script, links or buttons: for files and notebooks."""

import copy
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor

from pabal._base import real_time
from pabal._console.assets import style_sheet
from pabal._console.markup.elements import Element, html_of, tag
from pabal._console.markup.parts import time_text
from pabal._console.page_request import ANY_SCREEN, Screen
from pabal._console.site import Site

__all__ = ["still_file", "still_html", "still_page"]

_LIVE_PARTS = ("header", "footer", "nav", "form", "button")


def still_page(site: Site, place: str, patience: float, screen: Screen = ANY_SCREEN) -> Element:
    """Return a page without the parts that only work while the console runs."""
    tree = copy.deepcopy(site.render(place, patience, with_actions=False, screen=screen).tree)
    for parent in list(tree.iter()):
        parent.attrib.pop("href", None)
        if parent.get("class") == "empty pending":
            parent.text = "Not read in time."
        for child in list(parent):
            if child.tag in _LIVE_PARTS and child.get("class") != "pager":
                # Removing it would take the text that follows it along.
                child.tag, child.attrib, child.text, child[:] = "span", {"hidden": ""}, None, []
    return tree


def still_html(pages: Iterable[Element], style: str, **attributes: object) -> str:
    """Return pages with their style and the time."""
    foot = tag("footer", f"As of {time_text(real_time.since_1970(), '%Y-%m-%d %H:%M:%S %Z')}")
    # Jupyter would typeset whatever stands between two dollar signs.
    classes = "pabal-console still mathjax_ignore tex2jax_ignore"
    still = tag("div", pages, foot, class_=classes, **attributes)
    return f"<style>{style}</style>{html_of(still)}"


def still_file(site: Site, places: Iterable[str], timeout: float) -> str:
    """Return a document with these pages. Panels that are not read in time say so."""
    site.refresh()
    deadline = real_time.monotonic() + timeout
    with ThreadPoolExecutor() as pool:  # A silent broker would use up the time of later pages.
        pages = list(
            pool.map(lambda place: still_page(site, place, real_time.time_until(deadline)), places)
        )
    return (
        '<!doctype html><html lang="en"><meta charset="utf-8"><title>pabal</title>'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        '<meta http-equiv="Content-Security-Policy" '
        "content=\"default-src 'none'; style-src 'unsafe-inline'\">"
        f'<body class="pabal-console">{still_html(pages, style_sheet())}</body></html>'
    )
