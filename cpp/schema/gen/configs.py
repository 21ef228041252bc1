"""Generates wire/config_table.cc and pabal/config.py from configs.table. The header
wire/config_table.h is written by hand, because it does not depend on the rows."""

import re
from dataclasses import dataclass, field

from text import TableError, cpp_string, generated_from, rows

TYPES = {
    "boolean": "boolean",
    "string": "string",
    "int": "int32",
    "short": "int16",
    "long": "int64",
    "double": "float64",
    "list": "list",
    "password": "password",
}
UPDATES = {"read-only": "read_only", "per-broker": "per_broker", "cluster-wide": "cluster_wide"}
SCOPES = ("broker", "group", "topic")


@dataclass
class ConfigRow:
    scope: str
    name: str
    type: str
    required: bool
    default: str | None  # Kafka's; None for null.
    ours: str | None = None
    reason: str = ""
    low: int | None = None
    high: int | None = None
    also: int | None = None
    allowed: list = field(default_factory=list)
    is_set_of_words: bool = False
    fallback: str | None = None
    update: str = "read-only"
    synonyms: list = field(default_factory=list)  # (name, factor)
    sensitive: bool = False
    sim: tuple | None = None
    refused: list = field(default_factory=list)  # (value, reason)
    doc: str = ""

    @property
    def is_of_link(self):
        return self.name.split(".")[:2] == ["pabal", "link"]


@dataclass
class Ignored:
    """What is known of a setting without effect."""

    update: str = "read-only"
    type: str = "string"
    low: int | None = None
    consequence: str = ""
    harmless_value: str = ""


def bounds(word):
    match = re.fullmatch(r"(-?\d*)\.\.(-?\d*)", word)
    if not match:
        raise ValueError(f"unknown word `{word}`")
    return [int(side) if side else None for side in match.groups()]


def read_row(words):
    row = ConfigRow(
        words[0],
        words[1],
        words[2],
        words[3] == "required",
        None if words[3] in ("required", "null") else words[3],
    )
    if row.default == '""':
        row.default = ""
    if row.type not in TYPES:
        raise ValueError(f"unknown type `{row.type}`")
    if row.is_of_link:
        row.update = "cluster-wide"
    words = words[4:]
    while words:
        word = words.pop(0)
        if word in UPDATES:
            row.update = word
        elif word == "sensitive":
            row.sensitive = True
        elif word == "also":
            row.also = int(words.pop(0))
        elif word in ("one-of", "any-of"):
            row.allowed = [value for value in words.pop(0).split("|") if value != "*"]
            row.is_set_of_words = word == "any-of"
        elif word == "fallback":
            row.fallback = words.pop(0).strip('"')
        elif word == "sim":
            row.sim = tuple(bounds(words.pop(0)))
        elif word == "from":
            while words and re.fullmatch(r"[a-z]\w*(\.\w+)+(\*\d+)?", words[0]):
                name, _, factor = words.pop(0).partition("*")
                row.synonyms.append((name, int(factor or 1)))
        else:
            row.low, row.high = bounds(word)
    return row


def read_ignored(words):
    ignored = Ignored()
    for word in words:
        if word in UPDATES:
            ignored.update = word
        elif word in TYPES:
            ignored.type = word
        else:
            ignored.low, _ = bounds(word)
    return ignored


def read(path):
    """Returns the rows, and the `known` settings as (scope, name, Ignored)."""
    found, known = [], []
    for number, line in rows(path):
        words = line.split()
        try:
            if line.startswith(" ") and known:  # These rows come last.
                ignored = known[-1][2]
                parts = re.fullmatch(r"(?:unless (\S+): )?(.*)", line.strip())
                ignored.harmless_value, ignored.consequence = parts.groups("")
            elif line.startswith(" "):
                row, sentence = found[-1], line.strip()
                own = re.match(r"(ours|refused) (\S+): (.*)", sentence)
                if own and own[1] == "ours":
                    row.ours, row.reason = own[2], own[3]
                elif own:
                    row.refused.append((own[2], own[3]))
                else:
                    row.doc = f"{row.doc} {sentence}".strip()
            elif words[0] == "known" and words[1] in SCOPES:
                known.append((words[1], words[2], read_ignored(words[3:])))
            elif words[0] in SCOPES:
                found.append(read_row(words))
            else:
                raise ValueError("a row must begin with broker, group, topic or known")
        except (ValueError, IndexError, KeyError) as error:
            raise TableError(path, number, str(error)) from error
    check(path, found, known)
    return found, known


def check(path, found, known):
    names = [(row.scope, row.name) for row in found] + [name[:2] for name in known]
    for name in names:
        if names.count(name) > 1:
            raise TableError(path, 0, f"the {name[0]} setting {name[1]} is listed twice")
    for row in found:
        if not row.doc:
            raise TableError(path, 0, f"{row.name} has no description")
        for synonym, _ in row.synonyms:
            if ("broker", synonym) not in names[: len(found)]:
                raise TableError(path, 0, f"{row.name} refers to {synonym}, which has no row")


def optional(value):
    return "std::nullopt" if value is None else f"{value}LL"


def our_default(row):
    if row.ours is None:
        return row.default
    return None if row.ours == "null" else row.ours


def text_or_null(value):
    return "std::nullopt" if value is None else cpp_string(value)


def array(kind, name, items):
    return f"constexpr {kind} {name}[] = {{{', '.join(items)}}};"


def source(found, known):
    arrays, lines, link_lines = [], [], []
    for index, row in enumerate(sorted(found, key=lambda row: (row.scope, row.name))):
        spans = {}
        for what, kind, items in (
            ("allowed", "std::string_view", [cpp_string(value) for value in row.allowed]),
            ("synonyms", "ConfigSynonym", [f'{{"{n}", {f}}}' for n, f in row.synonyms]),
            (
                "refused",
                "RefusedValue",
                [f"{{{cpp_string(v)}, {cpp_string(r)}}}" for v, r in row.refused],
            ),
        ):
            spans[what] = "{}"
            if items:
                spans[what] = f"{what}_{index}"
                arrays.append(array(kind, spans[what], items))
        ours = our_default(row)
        fallback = (ours or "") if row.fallback is None else row.fallback
        sim = row.sim or (None, None)
        (link_lines if row.is_of_link else lines).append(
            f'    {{.name = "{row.name}",\n'
            f"     .scope = ConfigScope::{row.scope},\n"
            f"     .type = ConfigType::{TYPES[row.type]},\n"
            f"     .update = UpdateMode::{UPDATES[row.update]},\n"
            f"     .required = {str(row.required).lower()},\n"
            f"     .sensitive = {str(row.sensitive).lower()},\n"
            f"     .default_value = {text_or_null(ours)},\n"
            f"     .kafka_default = {text_or_null(row.default)},\n"
            f"     .fallback = {cpp_string(fallback)},\n"
            f"     .min = {optional(row.low)},\n     .max = {optional(row.high)},\n"
            f"     .also = {optional(row.also)},\n"
            f"     .allowed = {spans['allowed']},\n"
            f"     .is_set_of_words = {str(row.is_set_of_words).lower()},\n"
            f"     .synonyms = {spans['synonyms']},\n"
            f"     .refused = {spans['refused']},\n"
            f"     .sim_min = {optional(sim[0])},\n     .sim_max = {optional(sim[1])},\n"
            f"     .doc = {cpp_string(row.doc)},\n"
            f"     .reason = {cpp_string(row.reason)}}},"
        )
    unused = "\n".join(
        f'    {{ConfigScope::{scope}, "{name}", UpdateMode::{UPDATES[ignored.update]}, '
        f"ConfigType::{TYPES[ignored.type]}, {optional(ignored.low)}, "
        f"{cpp_string(ignored.consequence)}, {cpp_string(ignored.harmless_value)}}},"
        for scope, name, ignored in sorted(known)
    )
    array_text = "\n".join(arrays)
    row_text = "\n".join(lines)
    link_text = "\n".join(link_lines)
    return f"""// {generated_from("configs.table")}
#include "wire/config_table.h"
#include "wire/link_config_table.h"

namespace pabal::wire {{
namespace {{

{array_text}

// Sorted by scope, then by name.
constexpr ConfigRow config_rows[] = {{
{row_text}
}};

constexpr ConfigRow link_config_rows[] = {{
{link_text}
}};

constexpr UnusedConfig unused[] = {{
{unused}
}};

}}  // namespace

std::span<const ConfigRow> config_table() {{ return config_rows; }}
std::span<const ConfigRow> link_config_table() {{ return link_config_rows; }}
std::span<const UnusedConfig> unused_configs() {{ return unused; }}

}}  // namespace pabal::wire
"""


def python_value(row, text):
    if text is None:
        return None
    if row.type == "boolean":
        return text == "true"
    if row.type in ("int", "short", "long"):
        return int(text)
    if row.type == "list":
        return [part for part in text.split(",") if part]
    return text


def python(found, known):
    entries = []
    for row in sorted(found, key=lambda row: (row.scope, row.name)):
        ours = our_default(row)
        entries.append(
            f"    Config({row.name!r}, {row.scope!r}, {row.type!r}, "
            f"{python_value(row, ours)!r}, {python_value(row, row.default)!r},\n"
            f"           {row.required!r}, {row.low!r}, {row.high!r}, {tuple(row.allowed)!r}, "
            f"{row.update!r},\n           {row.doc!r},\n           {row.reason!r}),"
        )
    text = "\n".join(entries)
    return f'''# {generated_from("configs.table")}
"""The settings that pabal supports: names, types, defaults and descriptions."""

from dataclasses import dataclass
from typing import Any

__all__ = ["BROKER", "GROUP", "TOPIC", "Config"]


@dataclass(frozen=True)
class Config:
    """One setting of a broker, group or topic.

    Attributes
    ----------
    name : str
        The name, as in Kafka.
    scope : str
        ``"broker"``, ``"group"`` or ``"topic"``.
    type : str
        The type, as in Kafka: boolean, string, int, short, long, double, list or password.
    default, kafka_default
        The default values of pabal and of Kafka; None for null.
    required : bool
        Whether a node only starts if it is set.
    min, max : int or None
        The bounds of a number.
    allowed : tuple of str
        The permitted values; empty if there is no fixed list.
    update : str
        ``"read-only"``, ``"per-broker"`` or ``"cluster-wide"``.
    doc : str
        The description of the setting.
    reason : str
        Why pabal's default differs from Kafka's; empty if it does not.
    """

    name: str
    scope: str
    type: str
    default: Any
    kafka_default: Any
    required: bool
    min: "int | None"
    max: "int | None"
    allowed: "tuple[str, ...]"
    update: str
    doc: str
    reason: str


_rows = (
{text}
)

#: The settings of a broker, by name.
BROKER = {{row.name: row for row in _rows if row.scope == "broker"}}

#: The settings of a consumer group, by name.
GROUP = {{row.name: row for row in _rows if row.scope == "group"}}

#: The settings of a topic, by name.
TOPIC = {{row.name: row for row in _rows if row.scope == "topic"}}
'''


def outputs(path):
    found, known = read(path)
    return {
        "wire/config_table.cc": source(found, known),
        "python/pabal/config.py": python([row for row in found if not row.is_of_link], known),
    }
