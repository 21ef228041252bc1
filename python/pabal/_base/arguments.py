"""Checks of what callers pass. An error names the argument and says what it must be.

The core's fast paths call `whole` for the arguments that they do not accept themselves.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, NoReturn, TypeVar, overload

from pabal._base.local_clusters import ClusterHandle
lazy from pabal.errors import InvalidTopicError

__all__ = [
    "INT32",
    "INT64",
    "LOG_END",
    "LOG_START",
    "MAX_STRING_BYTES",
    "MAX_TIMESTAMP",
    "SETTINGS_BY_NAME",
    "BrokerHandle",
    "BrokerId",
    "Connected",
    "GroupHandle",
    "GroupName",
    "InvalidTextError",
    "TopicHandle",
    "TopicName",
    "address_text",
    "broker_ids",
    "either",
    "flag",
    "host_and_port",
    "id_of",
    "is_address",
    "items",
    "mapping_of",
    "named",
    "offset",
    "secret",
    "short_text",
    "text",
    "timestamp",
    "topic_count",
    "topic_name",
    "topic_names",
    "topic_partition",
    "topic_partitions",
    "whole",
]

K = TypeVar("K")
V = TypeVar("V")

SETTINGS_BY_NAME = 'settings are keyword arguments, as in bootstrap_servers="host:9092", not a dict'
INT32 = 2**31 - 1
INT64 = 2**63 - 1
MAX_STRING_BYTES = 2**15 - 1  # In a request or response.
# ListOffsets takes these instead of a timestamp.
LOG_START = -2
LOG_END = -1
MAX_TIMESTAMP = -3
_MOST_SHOWN = 80
_TOPIC = re.compile("[A-Za-z0-9._-]{1,249}")


class InvalidTextError(ValueError, TypeError):
    """A text that is no duration, position or serializer. Callers may catch either base."""


class Connected:
    """The base of objects with connections, threads or brokers, which cannot leave their process.

    Examples
    --------
    >>> import pickle
    >>> pickle.dumps(Connected())
    Traceback (most recent call last):
      ...
    TypeError: a pabal.Connected cannot be pickled: ...
    """

    def __reduce__(self) -> NoReturn:
        kind = type(self)
        package = "pabal.aio" if kind.__module__.endswith("aio") else "pabal"
        raise TypeError(
            f"a {package}.{kind.__name__} cannot be pickled: its connections belong to this "
            "process; pass bootstrap_servers instead, and create another one there"
        )


class _Handle(Connected):
    """Equal to its name or id, so that it is found in results: ``broker in partition.isr``.

    Two handles are equal only if they are the same object, since their clusters may differ.
    """

    def __eq__(self, other: object) -> bool:
        return self._identifier() == other if isinstance(other, str | int) else NotImplemented

    def __hash__(self) -> int:
        return hash(self._identifier())

    def _identifier(self) -> object:
        return id_of(named(self))


class TopicHandle(_Handle):
    """The base of `pabal.Topic`, which can stand wherever the name of a topic does."""

    _name: str
    _owner: object  # Its `pabal.Cluster`; None if that runs elsewhere.


class GroupHandle(_Handle):
    """The base of `pabal.Group`, which can stand wherever the id of a group does."""

    _id: str


class BrokerHandle(_Handle):
    """The base of `pabal.Broker`, which can stand wherever the id of a broker does."""

    _id: int


TopicName = str | TopicHandle
GroupName = str | GroupHandle
BrokerId = int | BrokerHandle


def named(value: V | TopicHandle | GroupHandle) -> V | str:
    """Return the name of a `pabal.Topic` or `pabal.Group`, and any other value as it is.

    Examples
    --------
    >>> named(cluster.create_topic("orders")), named("bills")
    ('orders', 'bills')
    """
    if isinstance(value, GroupHandle):
        return value._id
    return value._name if isinstance(value, TopicHandle) else value


def id_of(broker: V | BrokerHandle) -> V | int:
    """Return the id of a `pabal.Broker`, and any other value as it is.

    Examples
    --------
    >>> id_of(cluster.broker(0)), id_of(1)
    (0, 1)
    """
    return broker._id if isinstance(broker, BrokerHandle) else broker


def is_address(value: object) -> bool:
    """Return whether a value is a `pabal.Cluster`, or a text that ends with a port.

    Examples
    --------
    >>> is_address(cluster.bootstrap_servers), is_address(cluster), is_address("orders")
    (True, True, False)
    """
    if isinstance(value, str):
        return re.search(r":\d+$", value) is not None
    return isinstance(value, ClusterHandle)


@overload
def either(**spellings: V | None) -> V | None: ...
@overload
def either(default: V, /, **spellings: V | None) -> V: ...
def either(default: V | None = None, /, **spellings: V | None) -> V | None:
    """Return the value of an argument that has two names. None and ``default`` mean not given.

    Examples
    --------
    >>> either(since=None, auto_offset_reset="none")
    'none'
    >>> either(10, limit=3, max_records=10)
    3
    """
    given = [
        value
        for value in spellings.values()
        if value is not None and not (type(value) is type(default) and value == default)
    ]
    if len(given) > 1:
        raise TypeError(f"{' and '.join(spellings)} are the same argument; give one of them")
    return given[0] if given else default


def text(value: object, name: str) -> str:
    """Return ``value`` if it is a str that UTF-8 can encode, or the name of a topic or group.

    Raises
    ------
    TypeError, ValueError
        If it is no str, or has lone surrogates.

    Examples
    --------
    >>> text(3, "name")
    Traceback (most recent call last):
      ...
    TypeError: name must be a str, not int: 3
    """
    value = named(value)
    if not isinstance(value, str):
        if is_address(value):
            raise TypeError(f"{name} must be a str, not a cluster: pass that as bootstrap_servers")
        raise TypeError(f"{name} must be a str, not {_described(value)}")
    if not value.isascii():
        try:
            value.encode()
        except UnicodeEncodeError:
            raise ValueError(f"{name} cannot be encoded as UTF-8: {value!a}") from None
    return value


def short_text(value: object, name: str) -> str:
    """Like `text`, for a value that is sent to brokers, whose protocol limits its size.

    Examples
    --------
    >>> short_text("g" * 40_000, "group_id")
    Traceback (most recent call last):
      ...
    ValueError: group_id has 40000 bytes, but Kafka's protocol allows only 32767
    """
    checked = text(value, name)
    if (size := len(checked.encode())) > MAX_STRING_BYTES:
        raise ValueError(
            f"{name} has {size} bytes, but Kafka's protocol allows only {MAX_STRING_BYTES}"
        )
    return checked


def secret(value: object, name: str) -> str:
    """Like `text`, for a value that an error must not show.

    Examples
    --------
    >>> secret(1234, "password")
    Traceback (most recent call last):
      ...
    TypeError: password must be a str, not int
    """
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a str, not {type(value).__name__}")
    if value.encode(errors="ignore").decode() != value:
        raise ValueError(f"{name} cannot be encoded as UTF-8")
    return value


def topic_name(value: object) -> str:
    """Return ``value`` if a topic can have this name.

    Raises
    ------
    TypeError
        If it is no str.
    pabal.errors.InvalidTopicError
        If no topic can have this name, as every broker would answer.

    Examples
    --------
    >>> topic_name("orders")
    'orders'
    """
    name = text(value, "a topic")
    if not _TOPIC.fullmatch(name) or name in (".", ".."):
        if is_address(name):
            address = name.rpartition("@")[2]  # A password may stand before it.
            raise InvalidTopicError(
                f"invalid topic name {_shown(address)}: pass an address as bootstrap_servers"
            )
        raise InvalidTopicError(
            f"invalid topic name {_shown(name)}: use 1 to 249 letters, digits, '.', '_' and '-', "
            "but not '.' or '..' alone"
        )
    return name


def topic_names(topics: tuple[object, ...]) -> list[str]:
    """Return the names of topics that were given one by one, or as one list.

    Raises
    ------
    TypeError, pabal.errors.InvalidTopicError
        If one of them is no valid name.

    Examples
    --------
    >>> topic_names(("orders", "bills")) == topic_names((["orders", "bills"],))
    True
    """
    topics = tuple(map(named, topics))
    if any(isinstance(given, Mapping) for given in topics):
        raise TypeError(SETTINGS_BY_NAME)
    is_list = (
        len(topics) == 1 and isinstance(topics[0], Iterable) and not isinstance(topics[0], str)
    )
    names = list(topics[0]) if is_list else list(topics)  # type: ignore[call-overload]
    for name in map(named, names):
        if not isinstance(name, str) or not name:
            raise TypeError(f"a topic must be a str that is not empty, not {_described(name)}")
    return [topic_name(name) for name in names]


def whole(value: object, name: str, least: int = 0, most: int = INT64) -> int:
    """Return ``value`` if it is an integer within bounds, Python's or NumPy's.

    Raises
    ------
    TypeError, ValueError
        If it is no integer, or out of bounds.

    Examples
    --------
    >>> whole("3", "partitions")
    Traceback (most recent call last):
      ...
    TypeError: partitions must be an integer, not str: '3'
    >>> whole(2**40, "partitions", 1, INT32)
    Traceback (most recent call last):
      ...
    ValueError: partitions must be between 1 and 2147483647, not 1099511627776
    """
    try:
        is_truth = isinstance(value, bool)
        number = None if is_truth else operator.index(value)  # type: ignore[arg-type]
    except TypeError:
        number = None
    if number is None:
        raise TypeError(f"{name} must be an integer, not {_described(value)}")
    if not least <= number <= most:
        is_open = most == INT64 and number < least
        bounds = f"{least} or more" if is_open else f"between {least} and {most}"
        raise ValueError(f"{name} must be {bounds}, not {_shown(number)}")
    return number


def topic_partition(partition: object) -> tuple[str, int]:
    """Return a partition as its topic and its number.

    Raises
    ------
    TypeError
        If it is no such pair.
    ValueError, pabal.errors.InvalidTopicError
        If no partition can have this number, or no topic this name.

    Examples
    --------
    >>> topic_partition("orders")
    Traceback (most recent call last):
      ...
    TypeError: a partition must be a pair like ("orders", 0), not str: 'orders'
    """
    if isinstance(partition, tuple | list) and len(partition) == 2:
        topic, index = partition
        if isinstance(topic, TopicName):
            name = topic_name(topic)
            return name, whole(index, f"the partition of {name!r}", 0, INT32)
    raise TypeError(f'a partition must be a pair like ("orders", 0), not {_described(partition)}')


def topic_partitions(partitions: object) -> list[tuple[str, int]]:
    """Return several partitions, each as its topic and its number.

    Examples
    --------
    >>> topic_partitions([("orders", 0), ("orders", 1)])
    [('orders', 0), ('orders', 1)]
    """
    if isinstance(partitions, TopicHandle):  # Its items are rows, and it may have none.
        raise TypeError(f"partitions must be pairs like ({named(partitions)!r}, 0), not a Topic")
    return [topic_partition(partition) for partition in items(partitions, "partitions")]


def items(values: object, name: str) -> list[Any]:
    """Return the items of an iterable; a str or bytes is refused, as it is a single value.

    Raises
    ------
    TypeError
        If ``values`` is no iterable.

    Examples
    --------
    >>> items(3, "brokers")
    Traceback (most recent call last):
      ...
    TypeError: brokers must be a list or another iterable, not int: 3
    """
    if isinstance(values, str | bytes | bytearray) or not isinstance(values, Iterable):
        raise TypeError(f"{name} must be a list or another iterable, not {_described(values)}")
    return list(values)


def offset(value: object, name: str = "an offset") -> int:
    """Return ``value`` if a record can have this offset.

    Examples
    --------
    >>> offset(-1)
    Traceback (most recent call last):
      ...
    ValueError: an offset must be 0 or more, not -1
    """
    return whole(value, name)


def topic_count(count: int | None, name: str) -> int:
    """Return a new topic's number of partitions or replicas; -1 for the brokers' default.

    Examples
    --------
    >>> topic_count(None, "partitions")
    -1
    """
    most = INT32 if name == "partitions" else 2**15 - 1
    return -1 if count is None else whole(count, name, -1, most)


def flag(value: object, name: str) -> bool:
    """Return ``value`` if it is True or False.

    Examples
    --------
    >>> flag("no", "dry_run")
    Traceback (most recent call last):
      ...
    TypeError: dry_run must be True or False, not str: 'no'
    """
    if not isinstance(value, bool):
        raise TypeError(f"{name} must be True or False, not {_described(value)}")
    return value


def timestamp(value: object, name: str = "a time") -> int:
    """Return a time in milliseconds since 1970; a `datetime` without a time zone is local.

    Examples
    --------
    >>> timestamp("yesterday")
    Traceback (most recent call last):
      ...
    TypeError: a time must be a datetime or milliseconds since 1970, not str: 'yesterday'
    """
    if isinstance(value, datetime):
        try:
            # pandas would take a time without a zone for UTC.
            plain = datetime.combine(value, value.timetz())
            # The float times 1000 may lie just below the integer; microseconds are exact.
            since = round(plain.timestamp() * 1_000_000) // 1000
        except (ValueError, OverflowError, OSError):  # Outside the range of local time.
            since = -1
        if since < 0:
            raise ValueError(f"{name} must not be before 1970: {value}")
        return since
    try:
        return whole(value, name)
    except TypeError:
        raise TypeError(
            f"{name} must be a datetime or milliseconds since 1970, not {_described(value)}"
        ) from None


def mapping_of(given: Mapping[K, V], what: str) -> Mapping[K, V]:
    """Return ``given`` if it is a mapping.

    Raises
    ------
    TypeError
        If it is something else.

    Examples
    --------
    >>> mapping_of([("orders", 0)], "offsets by partition")  # type: ignore[arg-type]
    Traceback (most recent call last):
      ...
    TypeError: expected a mapping of offsets by partition, not list
    """
    if not isinstance(given, Mapping):
        raise TypeError(f"expected a mapping of {what}, not {type(given).__name__}")
    return given


def _described(value: object) -> str:
    return f"{type(value).__name__}: {_shown(value)}"


def _shown(value: object) -> str:
    try:
        shown = repr(value)
    except Exception:  # noqa: BLE001 - a broken repr() must not hide the error
        return "..."
    return shown if len(shown) <= _MOST_SHOWN else f"{shown[:_MOST_SHOWN]}..."


def broker_ids(brokers: Iterable[BrokerId]) -> list[int]:
    """Return the ids of brokers, checked.

    Examples
    --------
    >>> broker_ids((0, 1))
    [0, 1]
    """
    return [whole(id_of(one), "a broker's id", -1, INT32) for one in items(brokers, "brokers")]


def address_text(host: str, port: int) -> str:
    """Return ``HOST:PORT``, with brackets around an IPv6 address.

    Examples
    --------
    >>> address_text("::1", 9092)
    '[::1]:9092'
    """
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def host_and_port(address: object) -> tuple[str, int]:
    """Return the parts of ``HOST:PORT``, checked.

    Examples
    --------
    >>> host_and_port("[::1]:9092")
    ('::1', 9092)
    """
    host, _, port = str(address).rpartition(":")
    is_port = port.isdecimal() and 0 < int(port) < 2**16
    if not isinstance(address, str) or not host or not is_port:
        raise ValueError(f'an endpoint must be host:port, like "127.0.0.1:9093", not {address!r}')
    return host.removeprefix("[").removesuffix("]"), int(port)
