"""What an action is: a function that a page can call, and the Python that does the same."""

import inspect
import math
import string
from annotationlib import Format
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from pabal._console.readings.rights import Right
from pabal._console.source import Source

__all__ = ["Action", "Outcome", "action", "check_confirmed", "on_group", "on_topic"]


@dataclass(frozen=True)
class Outcome:
    """What an action has done, in a sentence."""

    message: str
    python: str | None = None  # In place of the action's template.
    go: str | None = None  # The address to show next.
    file: tuple[str, bytes] | None = None  # The name and content of a download.
    is_partial: bool = False  # The message says what is lacking, and is shown as a warning.


@dataclass(frozen=True)
class Action:
    """A function of the `Source` and of arguments that are annotated as str, int or float."""

    run: Callable[..., Outcome | str]
    template: str  # Python, with ``{cluster}``, and ``{name}`` for each argument.
    writes: bool
    is_dangerous: bool
    is_fault: bool  # It needs a cluster in this process.
    needs: Callable[..., Right] | None  # Takes the arguments that a page gives it.

    @property
    def name(self) -> str:
        """The name by which pages call it."""
        return self.run.__name__

    def is_allowed(self, source: Source) -> bool:
        """Whether this console may run it."""
        is_refused = self.writes and source.read_only
        return not is_refused and not (self.is_fault and source.cluster is None)

    def perform(self, source: Source, texts: Mapping[str, str]) -> Outcome:
        """Run it with the fields of a form, if the console may."""
        if not self.is_allowed(source):
            raise PermissionError(
                "this console is read-only"
                if source.read_only
                else "faults need a cluster in the console's own process"
            )
        arguments = self.arguments(texts)
        result = self.run(source, **arguments)
        outcome = Outcome(result) if isinstance(result, str) else result
        if outcome.python is None:
            return replace(outcome, python=self.python(arguments, source))
        return outcome

    def python(self, arguments: Mapping[str, object], source: Source | None = None) -> str:
        """Return the Python that does the same. Arguments that are missing appear by name."""
        names = [name for _, name, _, _ in string.Formatter().parse(self.template) if name]
        texts = {name: repr(arguments[name]) if name in arguments else name for name in names}
        cluster = source.python(is_own=self.is_fault) if source else "cluster"
        return self.template.format_map(texts | {"cluster": cluster})

    def arguments(self, texts: Mapping[str, str]) -> dict[str, object]:
        """Return the arguments for the fields of a form. An empty field takes the default."""
        signature = inspect.signature(self.run, annotation_format=Format.STRING)
        parameters = dict(list(signature.parameters.items())[1:])
        if unknown := texts.keys() - parameters.keys():
            raise ValueError(f"{self.name} takes no {min(unknown)!r}")
        arguments = {}
        for name, parameter in parameters.items():
            text = texts.get(name, "")
            is_default = not text and parameter.default is not parameter.empty
            kind = parameter.annotation.removesuffix(" | None")
            arguments[name] = parameter.default if is_default else _value(name, kind, text)
        return arguments


def action(
    template: str,
    *,
    writes: bool = True,
    is_dangerous: bool = False,
    is_fault: bool = False,
    needs: Callable[..., Right] | None = None,
) -> Callable[[Callable[..., Outcome | str]], Action]:
    """Make an action of a function that returns its `Outcome`, or only the message."""
    return lambda run: Action(run, template, writes, is_dangerous, is_fault, needs)


def on_topic(operation: str) -> Callable[..., Right]:
    """Return what an action ``needs`` on its argument ``topic``."""
    return lambda topic, **_: Right(operation, "topics", (topic,))


def on_group(operation: str) -> Callable[..., Right]:
    """Return what an action ``needs`` on its argument ``group``."""
    return lambda group, **_: Right(operation, "group", (group,))


def check_confirmed(name: str, typed: str) -> None:
    """Refuse to go on unless the user has typed the name of what is to be deleted."""
    if typed != name:
        raise ValueError(f"nothing was deleted; type {name!r} to confirm")


def _value(name: str, kind: str, text: str) -> object:
    if kind == "str":
        return text
    try:
        number = int(text) if kind == "int" else float(text)
        if kind == "int" or math.isfinite(number):
            return number
    except ValueError:
        pass
    wanted = "a whole number" if kind == "int" else "a number"
    raise ValueError(f"{name.replace('_', ' ')} must be {wanted}, not {text!r}")
