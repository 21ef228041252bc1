"""How Java orders, splits and prints values, where that shows in the output of Kafka's tools."""

from __future__ import annotations

import math
import re
import struct
from collections.abc import Iterable
from decimal import Decimal
from typing import TypeVar

from pabal.errors import KafkaError

__all__ = [
    "class_of",
    "copy_order",
    "exception_text",
    "float_text",
    "hash_order",
    "message_of",
    "split",
]

_Key = TypeVar("_Key", bound=str | tuple[str, int])
_LOAD_FACTOR = 0.75
# The texts that scripts look for, of errors that brokers send without a message.
_MESSAGES = {
    "GROUP_ID_NOT_FOUND": "The group id does not exist.",
    "GROUP_SUBSCRIBED_TO_TOPIC": "Deleting offsets of a topic is forbidden while the consumer "
    "group is actively subscribed to it.",
    "NON_EMPTY_GROUP": "The group is not empty.",
    "OFFSET_OUT_OF_RANGE": "The requested offset is not within the range of offsets maintained by "
    "the server.",
    "POLICY_VIOLATION": "Request parameters do not satisfy the configured policy.",
    "UNKNOWN_TOPIC_OR_PARTITION": "This server does not host this topic-partition.",
}
_CLASSES = {"NON_EMPTY_GROUP": "GroupNotEmpty", "REQUEST_TIMED_OUT": "Timeout"}


def hash_order(keys: Iterable[_Key], capacity: int = 16) -> list[_Key]:
    """Names or partitions in the order of a HashMap with this initial capacity.

    Examples
    --------
    >>> hash_order(["kitchen", "new"])
    ['new', 'kitchen']
    """
    distinct = dict.fromkeys(keys)
    buckets = 1
    while buckets < max(capacity, len(distinct) / _LOAD_FACTOR):
        buckets *= 2
    return sorted(distinct, key=lambda key: _spread_hash(key) % buckets)


def copy_order(keys: list[_Key]) -> list[_Key]:
    """The order of a HashMap that was constructed as a copy of one with these keys."""
    return hash_order(keys, int(len(keys) / _LOAD_FACTOR) + 1)


def _spread_hash(key: str | tuple[str, int]) -> int:
    name = key if isinstance(key, str) else key[0]
    code: int = 0
    for (unit,) in struct.iter_unpack(">H", name.encode("utf-16-be")):
        code = (31 * code + unit) % 2**32
    if not isinstance(key, str):
        code = (code + 31 * (31 + key[1])) % 2**32
    return code ^ code >> 16


def split(pattern: str | re.Pattern[str], text: str) -> list[str]:
    """Split at a regular expression, and drop empty parts at the end.

    Examples
    --------
    >>> split(",", "a,,b,"), split(",", "")
    (['a', '', 'b'], [''])
    """
    compiled = re.compile(pattern)
    parts = compiled.split(text)[:: compiled.groups + 1]
    while text and parts and not parts[-1]:
        parts.pop()
    return parts


def float_text(data: bytes, form: str) -> str:
    """A float or double, in this format of `struct`, with the fewest digits that identify it.

    Examples
    --------
    >>> float_text(struct.pack(">f", 0.1), ">f"), float_text(struct.pack(">d", 1e7), ">d")
    ('0.1', '1.0E7')
    """
    (number,) = struct.unpack(form, data)
    if not math.isfinite(number):
        return str(Decimal(number))
    texts = (f"{number:.{decimals}e}" for decimals in range(1, 17))
    shortest = next(text for text in texts if _packs_to(float(text), form, data))
    if number == 0 or 1e-3 <= abs(number) < 1e7:
        return repr(float(shortest))
    digits, exponent = shortest.split("e")
    return f"{digits}E{int(exponent)}"


def _packs_to(number: float, form: str, data: bytes) -> bool:
    try:
        return struct.pack(form, number) == data
    except OverflowError:  # The largest float, rounded up.
        return False


def message_of(error: KafkaError) -> str:
    """The message that the Java client has for an error."""
    return _MESSAGES.get(error.name, str(error))


def class_of(error: KafkaError) -> str:
    """The class that the Java client has for an error."""
    name = _CLASSES.get(error.name, type(error).__name__.removesuffix("Error"))
    return f"org.apache.kafka.common.errors.{name}Exception"


def exception_text(error: KafkaError, message: str | None = None) -> str:
    """An error as the Java client prints it: its class, and this message or the usual one."""
    return f"{class_of(error)}: {message or message_of(error)}"
