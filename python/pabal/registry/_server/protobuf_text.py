"""Prints a ``FileDescriptorProto`` as a ``.proto`` file.

Extensions, custom options and groups are left out, so the caller compiles the text and compares.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any


def file_text(file: Any) -> str:
    """Return the text of a file."""
    lines = [f'syntax = "{file.syntax or "proto2"}";']
    if file.package:
        lines.append(f"package {file.package};")
    for index, name in enumerate(file.dependency):
        lines.append(f'import {"public " if index in file.public_dependency else ""}"{name}";')
    lines += _option_lines(file)
    for message in file.message_type:
        lines += ["", *_message(message, file.syntax)]
    for enum in file.enum_type:
        lines += ["", *_enum(enum)]
    for service in file.service:
        lines += ["", *_block("service", service, _methods(service))]
    return "\n".join(lines) + "\n"


def type_of(field: Any) -> str:
    """Return the type of a field, as a file spells it."""
    return str(field.type_name or field.Type.Name(field.type).removeprefix("TYPE_").lower())


def oneof_of(message: Any, field: Any) -> str | None:
    """Return the name of a field's oneof, unless it only stands for ``optional``."""
    if field.HasField("oneof_index") and not field.proto3_optional:
        return str(message.oneof_decl[field.oneof_index].name)
    return None


def _message(message: Any, syntax: str) -> list[str]:
    lines = _reserved(message, end_is_excluded=True)
    nested = list(message.nested_type)
    # Records name nested messages by index, so only the last ones can be implied by map<...>.
    implied = []
    while nested and nested[-1].options.map_entry:
        implied.append(nested.pop())
    for oneof, fields in groupby(message.field, lambda field: oneof_of(message, field)):
        if oneof:
            lines += [f"oneof {oneof} {{", *(f"  {_field(f, type_of(f))}" for f in fields), "}"]
            continue
        for field in fields:
            entry = next((one for one in implied if field.type_name.endswith(f".{one.name}")), None)
            if entry is None:
                lines.append(_field(field, _label(field, syntax) + type_of(field)))
            else:
                lines.append(_field(field, f"map<{', '.join(map(type_of, entry.field))}>"))
    for inner in nested:
        lines += _message(inner, syntax)
    for enum in message.enum_type:
        lines += _enum(enum)
    return _block("message", message, lines)


def _label(field: Any, syntax: str) -> str:
    if syntax == "proto3" and field.label == field.LABEL_OPTIONAL and not field.proto3_optional:
        return ""
    return f"{field.Label.Name(field.label).removeprefix('LABEL_').lower()} "


def _field(field: Any, kind: str) -> str:
    options = list(_options(field))
    if field.HasField("default_value"):
        is_text = type_of(field) in ("string", "bytes")
        default = _literal(field.default_value) if is_text else field.default_value
        options.append(f"default = {default}")
    if field.json_name:
        options.append(f"json_name = {_literal(field.json_name)}")
    return f"{kind} {_numbered(field, options)}"


def _enum(enum: Any) -> list[str]:
    values = [_numbered(value, list(_options(value))) for value in enum.value]
    return _block("enum", enum, _reserved(enum, end_is_excluded=False) + values)


def _methods(service: Any) -> Iterator[str]:
    for method in service.method:
        takes = ("stream " if method.client_streaming else "") + method.input_type
        returns = ("stream " if method.server_streaming else "") + method.output_type
        end = f" {{{' '.join(_option_lines(method))}}}" if method.HasField("options") else ";"
        yield f"rpc {method.name}({takes}) returns ({returns}){end}"


def _reserved(owner: Any, *, end_is_excluded: bool) -> list[str]:
    spans = [f"{span.start} to {span.end - end_is_excluded}" for span in owner.reserved_range]
    return [f"reserved {one};" for one in (*spans, *map(_literal, owner.reserved_name))]


def _numbered(member: Any, options: list[str]) -> str:
    return f"{member.name} = {member.number}" + (f" [{', '.join(options)}];" if options else ";")


def _block(keyword: str, owner: Any, lines: Iterable[str]) -> list[str]:
    body = (f"  {line}" for line in (*_option_lines(owner), *lines))
    return [f"{keyword} {owner.name} {{", *body, "}"]


def _option_lines(owner: Any) -> list[str]:
    return [f"option {option};" for option in _options(owner)]


def _options(owner: Any) -> Iterator[str]:
    for option, value in owner.options.ListFields():
        if isinstance(value, str | int) and not option.is_extension:
            enum = option.enum_type
            shown = enum.values_by_number[value].name if enum else _literal(value)
            yield f"{option.name} = {shown}"


def _literal(value: str | int) -> str:
    return json.dumps(value, ensure_ascii=False)
