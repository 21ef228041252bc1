"""A connection that speaks Kafka's protocol through an independent codec (kio)."""

from __future__ import annotations

import dataclasses
import datetime
import enum
import functools
import io
import select
import socket
import struct
import types
import typing
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Self

from kio.serial import entity_reader, entity_writer

from support.messages import layouts

Plain = Any

# The types of an entity's fields, which Python would otherwise evaluate for each request.
type_hints = functools.cache(typing.get_type_hints)


class Closed(Exception):
    """The broker closed the connection instead of sending a response."""


class Wire:
    """A connection that sends requests and returns the responses as plain values."""

    def __init__(self, port: int, host: str = "127.0.0.1", timeout: float = 30) -> None:
        self.port = port
        self._connect = functools.partial(socket.create_connection, (host, port), timeout)
        self._socket = self._connect()
        self._correlation = 0
        self._held: bytearray | None = None

    def close(self) -> None:
        """Closes the connection."""
        self._socket.close()

    def stop_sending(self) -> None:
        """Closes the client's side only, so that responses still arrive."""
        self._socket.shutdown(socket.SHUT_WR)

    def reset(self) -> None:
        """Aborts the connection."""
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def reconnect(self) -> None:
        """Replaces the connection, as after a restart of the broker."""
        self.close()
        self._socket = self._connect()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def send(self, data: bytes) -> None:
        """Sends raw bytes."""
        if self._held is None:
            self._socket.sendall(data)
        else:
            self._held += data

    @contextmanager
    def together(self) -> Iterator[None]:
        """Sends everything at the end of the block, so that it arrives in one piece."""
        held = self._held = bytearray()
        yield
        self._held = None
        self.send(bytes(held))

    def ask(self, api: str, version: int, **fields: Plain) -> Plain:
        """Sends a request and returns its response, with structs as dicts.

        Fields that this version of the message lacks are ignored. Missing fields get their default
        or zero.
        """
        self.post(api, version, **fields)
        return self.answer(api, version)

    def post(self, api: str, version: int, **fields: Plain) -> None:
        """Sends a request without waiting for its response."""
        request_type, _ = layouts(api, version)
        header_type = request_type.__header_schema__
        self._correlation += 1
        frame = io.BytesIO()
        header = build(
            header_type,
            {
                "request_api_key": request_type.__api_key__,
                "request_api_version": version,
                "correlation_id": self._correlation,
                "client_id": "conformance",
            },
        )
        frame.write(encoded(header_type, header))
        frame.write(encoded(request_type, build(request_type, fields)))
        self.send_frame(frame.getvalue())

    def send_frame(self, content: bytes) -> None:
        """Sends bytes with their length in front."""
        self.send(struct.pack(">i", len(content)) + content)

    def has_answer(self, within: float) -> bool:
        """Whether a response or the end of the connection arrives within so many seconds."""
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(1000 * within))

    def answer(self, api: str, version: int, *, later: int = 0) -> Plain:
        """Receives a response. ``later`` requests were posted after the one that it answers."""
        _, response_type = layouts(api, version)
        content = self.receive_frame()
        header, size = decoded(response_type.__header_schema__, content, 0)
        assert header.correlation_id == self._correlation - later, "responses are out of order"
        response, size = decoded(response_type, content, size)
        assert size == len(content), f"{api} v{version}: {len(content) - size} bytes too many"
        return plain(response)

    def receive_frame(self) -> bytes:
        """Receives a length and then that many bytes."""
        (length,) = struct.unpack(">i", self._exactly(4))
        return self._exactly(length)

    def _exactly(self, count: int) -> bytes:
        data = bytearray()
        while len(data) < count:
            try:
                chunk = self._socket.recv(count - len(data))
            except ConnectionError as error:
                raise Closed from error
            if not chunk:
                raise Closed
            data += chunk
        return bytes(data)


def encoded(entity_type: type, entity: Plain) -> bytes:
    buffer = io.BytesIO()
    entity_writer(entity_type)(buffer, entity)
    return buffer.getvalue()


def decoded(entity_type: type, content: bytes, offset: int) -> tuple[Plain, int]:
    value, size = entity_reader(entity_type)(content, offset)
    return value, offset + size


def build(entity_type: Plain, fields: Mapping[str, Plain]) -> Plain:
    """Converts plain values to an entity of kio."""
    hints = type_hints(entity_type)
    values = {}
    for field in dataclasses.fields(entity_type):
        if field.name in fields:
            values[field.name] = convert(hints[field.name], fields[field.name])
        elif field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING:
            values[field.name] = zero(hints[field.name])
    return entity_type(**values)


@functools.cache
def alternatives(hint: Plain) -> tuple[Plain, ...]:
    if typing.get_origin(hint) in (types.UnionType, typing.Union):
        return typing.get_args(hint)
    return (hint,)


@functools.cache
def zero(hint: Plain) -> Plain:
    options = alternatives(hint)
    if type(None) in options:
        return None
    hint = options[0]
    if typing.get_origin(hint) is tuple:
        return ()
    if dataclasses.is_dataclass(hint):
        return build(hint, {})
    return convert(hint, 0) if issubclass(hint, int | datetime.timedelta) else hint()


def convert(hint: Plain, value: Plain) -> Plain:
    if value is None:
        return None
    hint = next(option for option in alternatives(hint) if option is not type(None))
    if typing.get_origin(hint) is tuple:
        return tuple(convert(typing.get_args(hint)[0], item) for item in value)
    if dataclasses.is_dataclass(hint):
        return build(hint, value)
    if isinstance(value, str) and hint is uuid.UUID:
        return uuid.UUID(value)
    if isinstance(hint, type) and issubclass(hint, datetime.timedelta):
        return datetime.timedelta(milliseconds=value)
    return value


def plain(value: Plain) -> Plain:
    """Converts what kio decoded to a plain value."""
    if dataclasses.is_dataclass(value):
        return {
            field.name: plain(getattr(value, field.name)) for field in dataclasses.fields(value)
        }
    if isinstance(value, tuple | list):
        return [plain(item) for item in value]
    if isinstance(value, enum.Enum):
        return value.name
    if isinstance(value, uuid.UUID):
        return str(value)
    if isinstance(value, datetime.timedelta):
        return round(value.total_seconds() * 1000)
    if isinstance(value, datetime.datetime):
        return round(value.timestamp() * 1000)
    if isinstance(value, bool):
        return value
    if isinstance(value, int):
        return int(value)
    return value
