"""The keys of ``pabal produce``, which are made and checked as by `pabal.Topic.write`."""

import shlex
from argparse import Namespace
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from functools import partial

from pabal._cli.clients import given_settings
from pabal._cli.connection import connected, security_settings, servers_of, user_errors
from pabal._cli.line_sender import Lines
from pabal._client import requests
from pabal._client.client_config import PRODUCER
from pabal._client.serializing.serializers import Serializer
from pabal._keys.agreement import Disagreement, Intent, disagreement
from pabal._keys.fields import column_of
from pabal._keys.look import hasty_look
from pabal._keys.spelling import Spelling, key_like
from pabal.errors import PabalError, UnknownTopicOrPartitionError
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.writing import chooses_partitioner


class ProducedKeys:
    """The keys of one command. With ``has_serializer``, an option or a schema spells them."""

    def __init__(self, options: Namespace, *, has_serializer: bool) -> None:
        self._options = options
        self._has_serializer = has_serializer
        with user_errors():
            self._spelling = None if options.key_like is None else key_like(options.key_like)
        self._recipe = Recipe(options.topic, key_serializer=self._spelling)

    def serializers(self) -> dict[str, Serializer]:
        """Return the serializer for ``--key-like``, unless a recipe makes the keys of fields."""
        is_needed = self._spelling and self._options.key is None
        return {"key": self._respelled} if is_needed else {}

    def recipe_for(self, columns: Collection[str]) -> Recipe:
        """Return what makes the keys for ``--key``, of rows with these columns."""
        given, is_csv = self._options.key, self._options.format == "csv"
        names = [given] if given in columns else given.split(",")
        for name in names:
            if (name if is_csv else column_of(name, columns)) not in columns:
                part = "column" if is_csv else "field"
                raise PabalError(f"--key: there is no {part} {name!r}, only {', '.join(columns)}")
        self._recipe = Recipe(self._options.topic, names, key_serializer=self._spelling)
        return self._recipe

    def checked(self, batches: Iterable[Lines]) -> Iterator[Lines]:
        """Yield the lines, unless the first ones with keys clearly disagree with the topic."""
        for lines in (batches := iter(batches)):
            if has_keys := any(lines.keys or ()):
                self._check(lines)
            yield lines
            if has_keys:
                break
        yield from batches

    def _respelled(self, key: bytes | str | None) -> bytes | None:
        return self._recipe.encode_key(key.decode() if isinstance(key, bytes) else key)

    def _check(self, lines: Lines) -> None:
        options, recipe = self._options, self._recipe
        keys = [key.encode() if isinstance(key, str) else key for key in lines.keys or ()]
        has_partition = options.partition is not None or lines.partition is not None
        intent = Intent(
            {} if self._has_serializer else recipe.unsettled_keys(keys),
            recipe.key_fields,
            not (has_partition or chooses_partitioner(given_settings(options, PRODUCER))),
            padded_fields=() if self._has_serializer else recipe.padded_fields,
        )
        login = {"bootstrap_servers": servers_of(options), **security_settings(options)}
        # A topic that the brokers have just created on request may not be known everywhere.
        with connected(options) as admin, suppress(UnknownTopicOrPartitionError):
            topic = requests.topics.describe(admin, options.topic)
            if found := disagreement(intent, topic, partial(hasty_look, admin, login, topic)):
                raise PabalError(self._refusal(found))

    def _refusal(self, found: Disagreement) -> str:
        choices = []
        if found.spelling:
            choices.append((self._options_for(found.spelling), "--key-serializer bytes"))
        if name := found.number_field:
            float_type, text_type = (shlex.quote(f"{name}={kind}") for kind in ("float64", "text"))
            choices.append((f"--type {float_type}", f"--type {text_type}"))
        if found.partitioner:
            choices.append((f"-X partitioner={found.partitioner}", "-X partitioner=java"))
        alike, usual = map(" ".join, zip(*choices, strict=True))
        return (
            f"{found.cause(self._options.topic)}. To write them alike, pass {alike}; for pabal's "
            f"usual keys, pass {usual}"
        )

    def _options_for(self, spelling: Spelling) -> str:
        # An array has the order of --key.
        is_reordered = spelling.form == "array" and [*spelling.names] not in (
            [],
            self._recipe.key_fields,
        )
        order = f"--key {shlex.quote(','.join(spelling.names))} " * is_reordered
        return f"{order}--key-like {shlex.quote(spelling.example)}"
