"""Buttons and forms. Those of an action show the Python that does the same."""

import json
from collections.abc import Mapping

from pabal._console.actions.action import Action
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.page_request import Visit
from pabal._console.readings.rights import Right, operations

__all__ = [
    "button",
    "choice",
    "copy_button",
    "field",
    "folded",
    "form",
    "has_right",
    "may_run",
    "query_form",
    "target",
]


def may_run(visit: Visit, action: Action, /, **arguments: object) -> bool:
    """Return whether the console and its user may run an action with these arguments."""
    if not action.is_allowed(visit.source):
        return False
    return action.needs is None or has_right(visit, action.needs(**arguments))


def has_right(visit: Visit, right: Right) -> bool:
    """Return whether the user has a right. If the brokers cannot tell, they judge the action."""
    seen = visit.peek(operations, right.kind, right.names)
    return seen.error is not None if seen.value is None else right.operation in seen.value


def button(visit: Visit, label: str, action: Action, /, **arguments: object) -> Child:
    """Return a button that runs an action; nothing if the console may not."""
    if not may_run(visit, action, **arguments):
        return None
    press = tag("button", label)
    if python := action.python(arguments, visit.source):
        press.set("title", python)  # `tag` would escape its line ends.
    return tag("form", press, class_="button", **target(action, arguments))


def form(
    visit: Visit,
    label: str,
    action: Action,
    /,
    *fields: Child,
    python: object = None,
    **arguments: object,
) -> Child:
    """Return a form whose fields are the action's other arguments; nothing if it may not run.

    ``python`` replaces that of the action's template.
    """
    if not may_run(visit, action, **arguments):
        return None
    press = tag("button", label, class_="danger" if action.is_dangerous else "primary")
    shown = tag("pre", str(python or action.python(arguments, visit.source)), class_="python")
    return tag(
        "form",
        tag("div", fields, class_="fields"),
        tag("div", press, shown, class_="submit"),
        class_="form",
        **target(action, arguments),
    )


def query_form(label: str, address: str, *fields: Child) -> Element:
    """Return a form that opens an address, with its fields as further parameters."""
    press = tag("button", label, class_="primary")
    return tag("form", tag("div", fields, press, class_="fields"), class_="form", data_go=address)


def field(
    label: str, name: str, value: object = "", *, lines: int = 0, wide: bool = False, **more: object
) -> Element:
    """Return a field for text, of several ``lines`` if given. ``more`` are its attributes."""
    more = {"name": name, "autocomplete": "off", "spellcheck": "false", **more}
    if lines:  # Browsers drop the first line end of a text area.
        control = tag("textarea", f"\n{value}", rows=lines, **more)
    else:
        control = tag("input", value=str(value), **more)
    return tag("label", tag("span", label), control, class_=bool(wide or lines) and "wide")


def choice(label: str, name: str, options: Mapping[str, str], chosen: str = "") -> Element:
    """Return a list to choose from; ``options`` has the text for each value."""
    listed = (
        tag("option", text, value=value, selected=value == chosen)
        for value, text in options.items()
    )
    return tag("label", tag("span", label), tag("select", listed, name=name))


def folded(summary: str, content: Child) -> Child:
    """Return content that opens with a click; nothing if there is no content."""
    if content is None:
        return None
    return tag("details", tag("summary", summary), content, data_key=summary)


def copy_button(label: str, text: str) -> Element:
    """Return a button that puts text on the clipboard."""
    return tag("button", label, type="button", data_copy=json.dumps(text))


def target(action: Action, arguments: Mapping[str, object]) -> dict[str, str]:
    """Return the attributes with which a form runs an action."""
    # As JSON of texts, which neither the HTML parser nor JavaScript's numbers can change.
    texts = {name: str(value) for name, value in arguments.items() if value is not None}
    return {"data_action": action.name, "data_arguments": json.dumps(texts)}
