"""Names the spelling of a key, and gives other keys that spelling.

Writers spell one key in different ways, such as ``1``, ``{"id":1}`` and ``{"id": 1}``. The bytes of
a key choose its partition, and compaction compares them, so all writers of a topic have to agree.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from typing import Any, Literal

from pabal._base.arguments import items, text
from pabal._client.serializing.json_writing import to_json
from pabal._client.serializing.key_bytes import key_bytes, key_data, whole_number
from pabal._rows.json_values import from_json

_KINDS: dict[str, type] = {"integer": int, "text": str}
_BINARY_FORMATS = {4: "integer", 8: "long"}  # By their sizes in bytes.
_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,18}")
_STRINGS = re.compile(r'"(?:[^"\\]|\\.)*"')
_TOKENS = re.compile(rf"{_STRINGS.pattern}|[,:]")


@dataclass(frozen=True, repr=False)
class Spelling:
    """How some keys are written. It is a serializer for such keys.

    Examples
    --------
    >>> Spelling("object", ("id", "shop"), (int, str), is_spaced=True)(("7", "a"))
    b'{"id": 7, "shop": "a"}'
    """

    form: Literal["bare", "quoted", "array", "object", "binary"]
    names: tuple[str, ...] = ()  # Of the key's fields, if they are known.
    kinds: tuple[type | None, ...] = (None,)  # For each field, int or str if all keys have that.
    is_spaced: bool = False  # A space follows each comma and colon, as after `json.dumps`.
    around: tuple[str, str] = ("", "")  # The envelope of JsonConverter.
    size_bytes: int = 0  # Of a binary number.

    def fits(self, names: Sequence[str]) -> bool:
        """Return whether a key of these fields is one of the topic's keys."""
        if not self.names:
            return len(names) == len(self.kinds)
        return {*self.names} in ({*names}, {*map(_innermost, names)})

    def __call__(self, key: object) -> bytes | None:
        """Return a key in this spelling, or its `key_bytes` if it has other fields."""
        values = self._values_of(key_data(key))
        if values is None:
            return key_bytes(key)
        values = list(map(_as_kind, values, self.kinds, strict=False))
        if self.form == "binary" and isinstance(number := values[0], int):
            with suppress(OverflowError):  # No other writer can have such a key.
                return number.to_bytes(self.size_bytes, "big", signed=True)
        if self.form in ("bare", "binary"):
            return key_bytes(values[0])
        return self._json_of(values).encode()

    def _json_of(self, values: list[Any]) -> str:
        if self.form == "object":
            json = to_json(dict(zip(self.names, values, strict=True)))
        else:
            json = to_json(values if self.form == "array" else values[0])
        if self.is_spaced:
            json = _TOKENS.sub(lambda found: found[0] + " " * (found[0] in ",:"), json)
        return json.join(self.around)

    def __repr__(self) -> str:
        """Return the Python for this serializer."""
        fields = "" if self.form == "object" or not self.names else f", fields={[*self.names]}"
        return f"pabal.serializers.key_like({self.example!r}{fields})"

    @property
    def example(self) -> str:
        """The text of which `key_like` makes this spelling."""
        if self.form in ("bare", "binary"):
            return _BINARY_FORMATS.get(self.size_bytes, "1")
        return self._json_of([{int: 1, str: "a"}.get(kind or object) for kind in self.kinds])

    def stored(self) -> dict[str, Any]:
        """Return the JSON in which a source or a program records it."""
        names = {kind: name for name, kind in _KINDS.items()}
        return asdict(self) | {
            "names": list(self.names),
            "kinds": [kind and names.get(kind) for kind in self.kinds],
            "around": list(self.around),
        }

    @classmethod
    def restored(cls, stored: Mapping[str, Any]) -> Spelling:
        """Reverse `stored`."""
        before, after = stored["around"]
        names, kinds = tuple(stored["names"]), tuple(map(_KINDS.get, stored["kinds"]))
        return cls(
            stored["form"], names, kinds, stored["is_spaced"], (before, after), stored["size_bytes"]
        )

    def _values_of(self, key: Any) -> list[Any] | None:
        if isinstance(key, dict):
            # Without its name, {"user":1} would become the same key as {"order":1}.
            is_known = bool(self.names or len(key) > 1) and self.fits(list(key))
            if is_known and not key.keys() >= {*self.names}:
                key = {_innermost(name): value for name, value in key.items()}
            return [key[name] for name in self.names or key] if is_known else None
        if isinstance(key, list):
            is_spread = len(key) == len(self.kinds) and (len(key) > 1 or self.form == "array")
            return key if is_spread else None
        # The caller has spelled these, for example by reading them from the topic.
        is_spelled = isinstance(key, bytes | bytearray | memoryview) or (
            isinstance(key, str) and key.startswith(("{", "[", '"'))
        )
        is_other = self.kinds == (int,) and type(_as_kind(key, int)) is not int
        return None if key is None or is_spelled or is_other or len(self.kinds) > 1 else [key]


BARE = Spelling("bare")  # It gives every key its `key_bytes`.


def _as_kind(value: object, kind: type | None) -> object:
    value = whole_number(value)
    if kind is int and isinstance(value, str) and _INTEGER.fullmatch(value):
        return int(value)
    return str(value) if kind is str and type(value) is int else value


def _innermost(name: str) -> str:
    """Return ``id`` for the nested field ``data.id``."""
    return name.rpartition(".")[2]


def is_integer(value: object) -> bool:
    """Return whether a field of a key is an integer, or the text of one."""
    return type(_as_kind(value, int)) is int


def spelling_of(key: bytes) -> tuple[Spelling, list[Any]] | None:
    r"""Return the spelling of a key without the kinds, and its values; None for other bytes.

    Examples
    --------
    >>> spelling, values = spelling_of(b'{"id": 7}')
    >>> spelling.form, spelling.is_spaced, values
    ('object', True, [7])
    >>> spelling_of(b"\0\0\0\7")
    (pabal.serializers.key_like('integer'), [7])
    """
    # Nearly all of Java's integers and longs begin with a byte that no text has.
    if len(key) in _BINARY_FORMATS and key[0] in (0, 255):
        number = int.from_bytes(key, "big", signed=True)
        return Spelling("binary", size_bytes=len(key)), [number]
    try:
        whole = key.decode()
    except UnicodeDecodeError:
        return None
    parsed = None
    if whole.startswith(("{", "[", '"')):
        with suppress(ValueError):
            parsed = from_json(whole)
    if not parsed:
        return None if whole.startswith("\0") else (BARE, [whole])
    is_spaced, around = " " in _STRINGS.sub("", whole), ("", "")
    if isinstance(parsed, dict) and list(parsed) == ["schema", "payload"]:
        start = whole.rfind(payload := '"payload":' + " " * is_spaced) + len(payload)
        parsed, around = parsed["payload"], (whole[:start], "}")
    form: Literal["object", "array", "quoted"] = "quoted"
    names, values = tuple[str, ...](), [parsed]
    if isinstance(parsed, dict):
        form, names, values = "object", tuple(parsed), list(parsed.values())
    elif isinstance(parsed, list):
        form, values = "array", parsed
    return Spelling(form, names, (None,) * len(values), is_spaced, around), values


def with_kinds(spelling: Spelling, keys: Iterable[Sequence[object]]) -> Spelling:
    """Add the kinds on which the values of some keys agree. Bare text shows none."""
    if spelling.form == "bare":
        return spelling
    seen = [{*map(type, column)} - {type(None)} for column in zip(*keys, strict=True)]
    kinds = (types.pop() if types in ({int}, {str}) else None for types in seen)
    return replace(spelling, kinds=tuple(kinds))


def key_like(example: str, *, fields: Iterable[str] = ()) -> Spelling:
    """Return a serializer that spells keys like this one, as another writer of a topic does.

    A key is a single value, or a dict or tuple of the key's fields. If it has other fields than the
    example, or is already bytes or JSON text, it is written as without a serializer.

    Parameters
    ----------
    example : str
        A key as it is stored: a JSON object, array or string, with or without spaces and
        JsonConverter's schema, or else plain text. Where it has an integer or a text, the keys get
        that type; where it has null, they keep theirs. ``"integer"`` and ``"long"`` stand for
        Java's binary numbers.
    fields : list of str, optional
        The names of the key's fields in their order, if the example is no object.

    Examples
    --------
    >>> key_like('{"id": 1}')(7), key_like('"a"')(7)
    (b'{"id": 7}', b'"7"')
    >>> key_like('["a",1]', fields=["shop", "id"])({"id": 7, "shop": "tea"})
    b'["tea",7]'
    """
    sizes = {name: size for size, name in _BINARY_FORMATS.items()}
    example = text(example, "example")
    found = spelling_of(bytes(sizes[example]) if example in sizes else example.encode())
    if found is None or (found[0] == BARE and example.startswith(("{", "[", '"'))):
        raise ValueError(f"the example of a key must be JSON or plain text, not {example!r}")
    spelling = with_kinds(found[0], [found[1]])
    names = tuple(text(name, "a field's name") for name in items(fields, "fields"))
    if names and not spelling.fits(names):
        raise ValueError(f"the example {example} does not have the fields {', '.join(names)}")
    return replace(spelling, names=spelling.names or names)
