"""Looks at a console's pages as element trees, and presses their buttons, without a browser."""

import json
from xml.etree.ElementTree import fromstring

from pabal._base import real_time


def text_of(element):
    return " ".join(" ".join(element.itertext()).split())


def with_class(tree, name):
    return [one for one in tree.iter() if name in one.get("class", "").split()]


def rows_of(tree, table):
    """The texts of the cells of the table with this name."""
    found = tree.findall(f".//div[@aria-label='{table}']/table/tbody/tr")
    return [[text_of(cell) for cell in row] for row in found]


class RefusedError(Exception):
    """An action has failed."""


class Viewer:
    def __init__(self, console):
        self.site = console._site
        self.expects_bugs = False

    def page(self, address, until=lambda tree: True):
        """The first complete page for which `until` is true. A text stands for its presence."""
        is_wanted = until if callable(until) else lambda tree: until in text_of(tree)
        for _ in real_time.attempts(real_time.monotonic() + 30, 0.01, 0.5):
            rendered = self.site.render(address)
            assert self.expects_bugs or "a bug in pabal" not in text_of(rendered.tree)
            if rendered.is_complete and is_wanted(rendered.tree):
                return rendered.tree
            self.site.refresh()
        raise AssertionError(f"{address} stays: {text_of(rendered.tree)}")

    def press(self, tree, label, **typed):
        """Submits the first form with this button, as a browser would, and returns the answer."""
        forms = [form for form in tree.iter("form") if form.get("data-action")]
        form = next(one for one in forms if label in map(text_of, one.iter("button")))
        fields = {one.get("name"): _value(one) for one in form.iterfind(".//*[@name]")}
        assert typed.keys() <= fields.keys()
        given = json.loads(form.get("data-arguments"))
        answer = self.site.act(form.get("data-action"), fields | typed | given)
        answer["text"] = text_of(fromstring(answer["html"]))
        if not answer["ok"]:
            raise RefusedError(answer["text"])
        return answer


def _value(field):
    if field.tag == "select":
        return next(iter(field.findall("option[@selected]") or field)).get("value")
    return field.text[1:] if field.tag == "textarea" else field.get("value")
