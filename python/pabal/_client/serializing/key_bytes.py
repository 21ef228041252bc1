"""The bytes of a key that has no serializer. They depend on that key alone.

They choose the key's partition, so they must never change.
"""

from typing import Any

from pabal._client.serializing.json_writing import to_text
from pabal._client.serializing.object_contents import as_data


def key_data(key: object) -> Any:
    """Return a key as `as_data` does, but with Python's times for those of NumPy."""
    if isinstance(key, dict | frozendict):
        key = {name: _as_time(item) for name, item in key.items()}
    return as_data(_as_time(key))


def key_bytes(key: object) -> bytes | None:
    """Return text as UTF-8, and a number or any other key as the text that it has in JSON.

    Examples
    --------
    >>> key_bytes("UA"), key_bytes(7), key_bytes({"day": 1, "gate": "B"})
    (b'UA', b'7', b'{"day":1,"gate":"B"}')
    """
    if type(key) is str:
        return key.encode()
    if type(key) is bytes:
        return key
    data = key_data(key)
    if isinstance(data, bytes | bytearray | memoryview):
        return bytes(data)
    if isinstance(data, dict):
        data = {name: whole_number(item) for name, item in data.items()}
    return None if data is None else to_text(whole_number(data)).encode()


def sent_key(key: object) -> bytes | None:
    """Return the `key_bytes` for a producer. The core calls this for all but texts and buffers."""
    try:
        return key_bytes(key)
    except TypeError as error:
        raise TypeError(
            f"a key must be bytes, str or a value of JSON, but {error}; for other "
            "objects, pass a key_serializer"
        ) from None


def _as_time(value: Any) -> object:
    """Return a time of NumPy as a frame has it, so that its unit does not change the key."""
    if type(value).__name__ != "datetime64":
        return value
    coarse = value.astype("datetime64[us]") if isinstance(value.item(), int) else value
    return coarse.item() if coarse == value else value


def whole_number(value: object) -> object:
    """Return 7 for 7.0, since pandas turns a column of integers into floats if one is missing."""
    return int(value) if isinstance(value, float) and value.is_integer() else value
