"""The small parts of the page: buttons, choices and records."""

from collections.abc import Mapping

from pabal._base.display import text_width
from pabal._console.actions.action import Action
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.forms import target
from pabal._console.source import Source
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_words import key_label
from pabal._partitioning.labels import shortened
from pabal._partitioning.svg import key_color

__all__ = ["Controls", "chip", "spot"]

_SHORT_KEY, _LONG_KEY = 6, 13  # Columns, as in a terminal.


class Controls:
    """Makes buttons; or nothing, for a picture that only shows."""

    def __init__(self, source: Source, *, are_shown: bool) -> None:
        self._source = source
        self.are_shown = are_shown

    def button(self, label: str, name: str, action: Action, /, **arguments: object) -> Child:
        """Return a button. ``name`` also says what it acts on, for a screen reader."""
        if not self.are_shown:
            return None
        python = action.python(arguments, self._source) or None
        adds = label == "Add a consumer"  # Two quick clicks add two, which can be undone.
        press = tag("button", label, aria_label=name, title=python, data_repeats=adds)
        return tag("form", press, class_="press", **target(action, arguments))

    def choice(
        self,
        label: str,
        action: Action,
        parameter: str,
        options: Mapping[object, str],
        chosen: object,
        **arguments: object,
    ) -> Child:
        """Return a row of buttons, of which one is pressed. ``options`` has their labels."""
        if not self.are_shown:
            return None
        buttons = (
            tag(
                "form",
                tag("button", text, aria_pressed=str(value == chosen).lower()),
                **target(action, {**arguments, parameter: value}),
            )
            for value, text in options.items()
        )
        row = tag("span", label), tag("div", buttons)
        return tag("div", row, class_="choice", role="group", aria_label=label)


def chip(
    key: str, *classes: str | None, offset: int | None = None, **attributes: object
) -> Element:
    """Return a record, in the color of its key."""
    label = "null" if key == key_text(None) else shortened(key_label(key), _LONG_KEY)
    size = "long" if text_width(label) > _SHORT_KEY else None
    return tag(
        "span",
        tag("b", label),
        None if offset is None else tag("small", offset),
        class_=" ".join(filter(None, ["chip", *classes, size])),
        style=f"--key:{key_color(key)}",
        **{"title": key, **attributes},
    )


def spot(broker: int, partition: int, offset: int | None = None) -> str:
    """Return the name of a log or a record, at which lines and moving records begin and end."""
    return f"{broker}/{partition}" if offset is None else f"{broker}/{partition}/{offset}"
