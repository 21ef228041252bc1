"""The named serializers on the command line, where keys and values are text."""

import os
from argparse import Namespace
from collections.abc import Callable
from functools import partial
from typing import Literal, get_args
from uuid import UUID

from pabal._cli.parser import CommandParser
from pabal.errors import PabalError
lazy from pabal._client.serializing.serializers import FORMATS, Format, Serializer
lazy from pabal._keys.binary_numbers import number_in
lazy from pabal._protocol.records import Record
lazy from pabal._rows.registry_formats import Decoder

__all__ = [
    "add_registry_option",
    "add_serializer_options",
    "printed_part",
    "registry_of",
    "serializers_of",
]

_PARTS = ("key", "value")
# The other formats are stored as they are typed, and are only checked.
_READERS: dict[str, Callable[[str], object]] = {
    "short": int,
    "integer": int,
    "long": int,
    "double": float,
    "uuid": UUID,
}


def add_serializer_options(parser: CommandParser, kind: str) -> None:
    """Add ``--key-KIND`` and ``--value-KIND``."""
    for part in _PARTS:
        parser.add_argument(
            f"--{part}-{kind}",
            choices=get_args(Format),
            metavar="NAME",
            help=f"how {part}s are stored: {', '.join(FORMATS)}; default: bytes",
        )


def add_registry_option(parser: CommandParser, purpose: str) -> None:
    """Add ``--registry``."""
    words = f"a schema registry, {purpose}; default: $SCHEMA_REGISTRY_URL"
    parser.add_argument("--registry", metavar="URL", help=words)


def registry_of(options: Namespace) -> str | None:
    """Return the URL of the schema registry that a command is to use."""
    return options.registry or os.environ.get("SCHEMA_REGISTRY_URL") or None


def serializers_of(options: Namespace) -> dict[str, Serializer]:
    """Return the serializers that these options choose for "key" and "value"."""
    names = {part: getattr(options, f"{part}_serializer") for part in _PARTS}
    return {part: partial(_stored, name) for part, name in names.items() if name}


def _stored(name: str, typed: bytes | str | None) -> bytes | None:
    if typed is None:
        return None
    data = typed.encode() if isinstance(typed, str) else typed
    serialize, deserialize = FORMATS[name]
    if name in _READERS:
        return serialize(_READERS[name](data.decode()))
    deserialize(data)
    return data


def printed_part(
    record: Record, part: Literal["key", "value"], name: str | None, decoder: Decoder | None = None
) -> bytes | None:
    """Return a key or value as text, with the deserializer of this name or by its schema."""
    data: bytes | None = getattr(record, part)
    if data is None or not (name or decoder):
        return data
    place = f"{record.topic}-{record.partition} at offset {record.offset}"
    if name is None:
        try:
            return decoded.json if decoder and (decoded := decoder.decode(record, part)) else data
        except ValueError as error:
            if part == "key" and number_in(data) is not None:  # It only starts like an id.
                return data
            raise PabalError(
                f"cannot read the {part} in {place}: {error}; --{part}-deserializer bytes prints "
                "it as it is"
            ) from error
    try:
        value = FORMATS[name][1](data)
    except ValueError as error:
        raise PabalError(
            f"cannot read the {part} in {place} as {name}: {error}; leave out "
            f"--{part}-deserializer to print it as it is"
        ) from error
    return str(value).encode() if name in _READERS else data
