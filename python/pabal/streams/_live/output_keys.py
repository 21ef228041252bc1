"""Lets the outputs of a new program spell and place keys as their topics have them."""

from dataclasses import replace
from functools import cache, partial
from typing import Any

from pabal import _core
from pabal._client.producing.partitioners import key_partitioner
from pabal._keys.followed import first_look, followed_partitioner, followed_spelling
from pabal._keys.spelling import Spelling
from pabal.streams._building.steps import Step
from pabal.streams._functions.stateless import key_serializer_call
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import ProgramTopic

_NULL_GROUP = "\N{SYMBOL FOR NULL}".encode()  # See cpp/columns/formats.h.
_OTHER_KIND = {"integer": str, "text": int}


class OutputKeys:
    """The ``spellings`` and ``partitioners``, by topic, that a program follows."""

    def __init__(self, clients: Clients, listing: ProgramTopic) -> None:
        self._look = cache(partial(first_look, clients))
        self._is_new = listing.is_new
        self.spellings = listing.spellings
        self.partitioners = listing.partitioners

    def followed(self, step: Step) -> Step:
        """Return a step as it is, but a sink with the spelling and the hash of its topic's keys."""
        if step.kind != "sink" or not (topic := step.options["topic"]):
            return step
        if "partitioner" not in step.options:
            step = self._placed(step, topic)
        return step if step.call else self._spelled(step, topic)

    def _placed(self, step: Step, topic: str) -> Step:
        if self._is_new and (found := followed_partitioner(self._look(topic), topic)):
            self.partitioners[topic] = found
        if name := self.partitioners.get(topic):
            return replace(step, options={**step.options, "partitioner": key_partitioner(name)})
        return step

    def _spelled(self, step: Step, topic: str) -> Step:
        shape = step.inputs[0].shape
        if not shape.key or any(field.type.kind == "bytes" for field in shape.key):
            return step
        names = [field.name for field in shape.key]
        spelling = self.spellings.get(topic)
        if spelling is None and self._is_new:
            is_own = partial(_is_own, shape=shape)
            spelling = followed_spelling(self._look(topic), topic, names, is_own, _as_argument)
        if spelling is None or not spelling.fits(names) or _is_own(spelling, shape):
            return step
        self.spellings[topic] = spelling
        is_table = shape.is_table

        def spelled(key: dict[str, Any]) -> bytes | None:
            if not is_table and all(value is None for value in key.values()):
                return None  # The record has no key.
            data = spelling(key)
            return _NULL_GROUP if data is None else data

        return replace(step, call=key_serializer_call(spelled, shape.key, topic, takes_dict=True))


def _as_argument(spelling: Spelling) -> str:
    return f"to(..., key_serializer={spelling!r})"


def _is_own(spelling: Spelling, shape: _core.Shape) -> bool:
    """Return whether the engine gives such keys this spelling by itself."""
    form: Any = "object" if shape.is_key_object else "array" if len(shape.key) > 1 else "bare"
    kinds = zip(shape.key, spelling.kinds, strict=True)
    own = Spelling(form, tuple(field.name for field in shape.key), spelling.kinds)
    return spelling == own and not any(
        kind and kind is _OTHER_KIND.get(field.type.kind) for field, kind in kinds
    )
