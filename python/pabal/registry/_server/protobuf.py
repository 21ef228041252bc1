"""Protobuf schemas, compared by their encoding on the wire.

Java clients send the text of a ``.proto`` file, others its descriptor in base64. Each of them gets
its own form back, whichever was registered.

Records name a nested message by its index, and Java counts only the messages that the text has.
So the entry types that ``map<...>`` implies come last, as in Confluent's registry.
"""

from __future__ import annotations

import base64
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any

from pabal._base.libraries import library
from pabal.registry._schemas.schema_imports import (
    add_protobuf_file,
    protobuf_pool,
    well_known_files,
)
from pabal.registry._server.comparison import Comparison, Incompatible
from pabal.registry._server.protobuf_text import file_text, oneof_of, type_of

_FILE = "__schema__.proto"
_COMPILE_SECONDS = 30
_BASE64 = re.compile("[A-Za-z0-9+/]+=*")
# Java prints entry types with this option, which protoc refuses; it gets a marker instead.
_MAP_ENTRY = re.compile(r"\boption\s+map_entry\s*=\s*true\s*;")
_MARKER = "__map_entry__"
# Types that are encoded like another.
_ENCODED_AS = {
    "bool": "int64",
    "int32": "int64",
    "uint32": "int64",
    "uint64": "int64",
    "sint32": "sint64",
    "sfixed32": "fixed32",
    "sfixed64": "fixed64",
    "string": "bytes",
}


class ProtobufSchema:
    """A valid file. Its canonical form is its descriptor in base64."""

    def __init__(self, source: str, imports: Mapping[str, str]) -> None:
        self._source = source
        self._imports: dict[str, Any] = {}
        for name, text in imports.items():
            add_protobuf_file(self._imports, name, _descriptor(text, self._imports))
        self._file = _descriptor(source, self._imports)
        files = dict(self._imports)
        add_protobuf_file(files, _FILE, self._file)
        protobuf_pool(files)  # Validates a descriptor that protoc has not seen.
        self.messages = {name: one for file in files.values() for name, one in _messages(file)}
        self.canonical = base64.b64encode(self._file.SerializeToString()).decode()

    @property
    def text(self) -> str:
        """The text of the file, or the descriptor if printing would lose a part of it."""
        return self._text

    @cached_property  # For pyright, this does not implement the property of a protocol.
    def _text(self) -> str:
        if not _BASE64.fullmatch(self._source):
            return self._source
        with suppress(ImportError, TypeError, ValueError):
            printed = file_text(self._file)
            if _descriptor(printed, self._imports) == self._file:
                return printed
        return self.canonical

    def check_reads(self, writer: ProtobufSchema) -> None:
        """Raise `Incompatible` unless this file reads all messages of ``writer``."""
        if self._file.package != writer._file.package:
            raise Incompatible("package", f"{writer._file.package!r} is not {self._file.package!r}")
        comparison = _Messages(self, writer)
        for name, message in _messages(writer._file):
            if not message.options.map_entry:
                if name not in self.messages:
                    raise Incompatible(name[1:], "the reader lacks this message")
                comparison.check(self.messages[name], message, name[1:])


class _Messages(Comparison[Any]):
    def __init__(self, reader: ProtobufSchema, writer: ProtobufSchema) -> None:
        super().__init__()
        self._read = reader.messages
        self._written = writer.messages

    def compare(self, reader: Any, writer: Any, path: str) -> None:
        written = {field.number: field for field in writer.field}
        # For each of the reader's oneofs, the writer's oneof or single field that fills it.
        origins: dict[str, str] = {}
        for field in reader.field:
            place = f"{path}.{field.name}"
            other = written.pop(field.number, None)
            if field.label == field.LABEL_REQUIRED and (not other or other.label != field.label):
                raise Incompatible(place, "only the reader requires this field")
            if other is None:
                continue
            self._compare_fields(field, other, place)
            oneof, origin = oneof_of(reader, field), oneof_of(writer, other) or other.name
            if oneof and origins.setdefault(oneof, origin) != origin:
                raise Incompatible(place, f"the writer may set several fields of oneof {oneof}")
        # A oneof that was renamed is known by the fields that it still has.
        oneofs = {*(oneof.name for oneof in reader.oneof_decl), *origins.values()}
        for field in written.values():
            place = f"{path}.{field.name}"
            if field.label == field.LABEL_REQUIRED:
                raise Incompatible(place, "the reader lacks this required field")
            if oneof_of(writer, field) in oneofs:
                raise Incompatible(place, "the reader's oneof lacks this field")

    def _compare_fields(self, reader: Any, writer: Any, path: str) -> None:
        read, written = self._read.get(reader.type_name), self._written.get(writer.type_name)
        # The entry type of a map is named after its field, which may be renamed.
        are_maps = read and written and read.options.map_entry and written.options.map_entry
        if not are_maps and _encoding(reader) != _encoding(writer):
            raise Incompatible(path, f"{type_of(writer)} cannot be read as {type_of(reader)}")
        if read and written:
            self.check(read, written, path)
        elif _encoding(reader) != "bytes" and _is_repeated(reader) != _is_repeated(writer):
            raise Incompatible(path, "single and repeated numbers are encoded differently")


def _encoding(field: Any) -> str:
    name = "int64" if field.type == field.TYPE_ENUM else type_of(field)
    return f"group {name}" if field.type == field.TYPE_GROUP else _ENCODED_AS.get(name, name)


def _is_repeated(field: Any) -> bool:
    return bool(field.label == field.LABEL_REPEATED)


def _messages(file: Any) -> Iterator[tuple[str, Any]]:
    def walk(scope: str, messages: Iterable[Any]) -> Iterator[tuple[str, Any]]:
        for message in messages:
            yield f"{scope}.{message.name}", message
            yield from walk(f"{scope}.{message.name}", message.nested_type)

    return walk(f".{file.package}" if file.package else "", file.message_type)


def _descriptor(source: str, imports: Mapping[str, Any]) -> Any:
    """Return the ``FileDescriptorProto`` of either form, without what only some compilers add."""
    descriptors = library("google.protobuf.descriptor_pb2", "protobuf")
    if not source.strip():
        raise ValueError("it is empty")
    if _BASE64.fullmatch(source):
        try:
            file = descriptors.FileDescriptorProto.FromString(base64.b64decode(source))
        except (ValueError, library("google.protobuf.message", "protobuf").DecodeError):
            raise ValueError("expected a .proto file, or its descriptor in base64") from None
    else:
        available: dict[str, Any] = {}
        for name in sorted(set(re.findall(r"""["']([\w/]+\.proto)["']""", source))):
            if name not in imports:
                available |= well_known_files(name)
        given = descriptors.FileDescriptorSet(file={**available, **imports}.values())
        marked = _MAP_ENTRY.sub(f'reserved "{_MARKER}";', source)
        compiled = _compile(marked, given.SerializeToString())
        (file,) = descriptors.FileDescriptorSet.FromString(compiled).file
        for _, message in _messages(file):  # A message comes before those within it.
            message.nested_type.sort(key=lambda nested: nested.options.map_entry)
            if _MARKER in message.reserved_name:
                message.reserved_name.remove(_MARKER)
                message.options.map_entry = True
    file.name = _FILE
    file.ClearField("source_code_info")
    fields = [field for _, one in _messages(file) for field in (*one.field, *one.extension)]
    for field in (*fields, *file.extension):
        if field.json_name == re.sub("_+(.?)", lambda found: found[1].upper(), field.name):
            field.ClearField("json_name")
    return file


@lru_cache(maxsize=256)
def _compile(source: str, imports: bytes) -> bytes:
    """Run protoc, as a process of its own because it prints its errors and can crash.

    Imports are passed as descriptors, so no name that a client chose becomes a path.
    """
    library("grpc_tools", "grpcio-tools")
    options = ["-I.", "--descriptor_set_in=imports", "--descriptor_set_out=compiled", _FILE]
    with tempfile.TemporaryDirectory(prefix="pabal-protoc-") as directory:
        Path(directory, _FILE).write_text(source, encoding="utf-8")
        Path(directory, "imports").write_bytes(imports)
        try:
            subprocess.run(
                [sys.executable, "-m", "grpc_tools.protoc", *options],
                cwd=directory,
                capture_output=True,
                timeout=_COMPILE_SECONDS,
                check=True,
            )
        except subprocess.TimeoutExpired:
            raise ValueError(f"protoc took more than {_COMPILE_SECONDS} s") from None
        except subprocess.CalledProcessError as failure:
            lines = failure.stderr.decode(errors="replace").splitlines()[:5]
            raise ValueError(" ".join(lines).replace(f"{_FILE}:", "line ")) from None
        return Path(directory, "compiled").read_bytes()
