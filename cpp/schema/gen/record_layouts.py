"""Generates pabal/record_layouts.py: tables with which Python decodes records and sends admin
requests. One codec with tables is smaller, and quicker to build, than code for each message."""

from text import generated_from

# The files with the records of each topic.
TOPICS = {
    "OFFSETS": ("group_offsets", "consumer_group", "share_group", "streams_group"),
    "TRANSACTIONS": ("transaction_state",),
    "SHARE_STATE": ("share_group_state",),
}


def camel(name):
    first, *others = name.split("_")
    return first + "".join(word[:1].upper() + word[1:] for word in others)


def default(field):
    """Returns the value of an absent field. A decoder needs it only for tagged fields."""
    if field.default == "null":
        return None
    if field.array:
        return ()
    if field.struct and field.tag is not None and field.default is None:
        return {}
    if field.default is None:
        zeros = {
            "bool": False,
            "string": "",
            "bytes": b"",
            "float64": 0.0,
            "uuid": "AAAAAAAAAAAAAAAAAAAAAA",
        }
        return None if field.nullable else zeros.get(field.type, 0)
    if field.default in ("true", "false"):
        return field.default == "true"
    if field.type == "string":
        return field.default.strip('"')
    return float(field.default) if field.type == "float64" else int(field.default, 0)


def fields_of(fields, indent):
    lines = []
    for field in fields:
        inner = "()"
        if field.struct:
            inner = f"(\n{fields_of(field.struct.fields, indent + 4)}{' ' * (indent + 4)})"
        nullable = (field.nullable.low, field.nullable.high) if field.nullable else None
        tag = None
        if field.tag is not None:
            tag = (field.tag, field.tag_versions.low, field.tag_versions.high)
        lines.append(
            f"{' ' * (indent + 4)}Field({camel(field.name)!r}, "
            f"{('struct' if field.struct else field.type)!r}, {field.array!r}, "
            f"{field.versions.low}, {field.versions.high}, {nullable!r}, {tag!r}, "
            f"{default(field)!r}, {inner}),\n"
        )
    return "".join(lines)


def layout(message):
    return (
        f"Layout({message.name!r}, {message.versions.low}, {message.versions.high}, "
        f"{message.flexible!r}, (\n{fields_of(message.fields, 4)}    ))"
    )


def table(name, what, kind, rows):
    text = "".join(f"    {key!r}: lambda: {value},\n" for key, value in rows)
    return f"#: {what}\n{name}: {kind} = _Table({{\n{text}}})\n"


def python(apis, records):
    stems = {
        id(message): message.source.rsplit("/", 1)[-1].removesuffix(".rec") for message in records
    }
    tables = [
        table(
            "METADATA",
            "The records of ``__cluster_metadata``, by key.",
            '"Mapping[int, Layout]"',
            [
                (one.key, layout(one))
                for one in records
                if one.kind == "record" and stems[id(one)] == "cluster_metadata"
            ],
        ),
    ]
    for name, sources in TOPICS.items():
        own = [one for one in records if stems[id(one)] in sources]
        values = {one.key: one for one in own if one.kind == "value"}
        keys = [one for one in own if one.kind == "key"]
        rows = [(one.key, f"({layout(one)},\n    {layout(values[one.key])})") for one in keys]
        tables.append(
            table(
                name,
                f"Keys and values of the records in {', '.join(sources)}, by type.",
                '"Mapping[int, tuple[Layout, Layout]]"',
                rows,
            )
        )
    tables.append(
        table(
            "DATA",
            "Small files, control records and messages of group members, by name.",
            '"Mapping[str, Layout]"',
            [(one.name, layout(one)) for one in records if one.kind == "data"],
        )
    )
    tables.append(
        table(
            "APIS",
            "Key, request and response of each API, by name.",
            '"Mapping[str, tuple[int, Layout, Layout]]"',
            [
                (api.name, f"({api.key}, {layout(api.request)},\n    {layout(api.response)})")
                for api in apis
                if api.request
            ],
        )
    )
    body = "\n".join(tables)
    return f'''# {generated_from("records/*.rec")}
"""The layouts of the records in Kafka's internal topics and small files, and of its APIs."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

__all__ = ["APIS", "DATA", "METADATA", "OFFSETS", "SHARE_STATE", "TRANSACTIONS", "Field", "Layout"]


class Field(NamedTuple):
    """A field of a record, and its versions."""

    name: str
    type: str
    array: bool
    low: int
    high: int
    nullable: "tuple[int, int] | None"
    tag: "tuple[int, int, int] | None"
    default: Any
    fields: "tuple[Any, ...]"


class Layout(NamedTuple):
    """A record: its versions, the first flexible version, and its fields."""

    name: str
    low: int
    high: int
    flexible: "int | None"
    fields: "tuple[Field, ...]"


class _Table(Mapping[Any, Any]):
    """Builds each entry when it is first used, because a program needs few of them."""

    def __init__(self, builders: "dict[Any, Callable[[], Any]]") -> None:
        self._builders = builders
        self._built: "dict[Any, Any]" = {{}}

    def __getitem__(self, key: Any) -> Any:
        return self._built.get(key) or self._built.setdefault(key, self._builders[key]())

    def __iter__(self) -> "Iterator[Any]":
        return iter(self._builders)

    def __len__(self) -> int:
        return len(self._builders)


{body}'''


def outputs(apis, records):
    return {"python/pabal/record_layouts.py": python(apis, records)}
