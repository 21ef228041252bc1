"""The options with which a topic is read and written."""

import sys
from collections.abc import Callable, Iterable, Mapping, MutableMapping, Sequence
from typing import TYPE_CHECKING, Any, Literal, TypedDict, TypeIs

from pabal._base.guesses import hint
lazy from pabal._base.arguments import GroupName
lazy from pabal._base.duration import Duration
lazy from pabal._client.serializing.serializers import Deserializer, Format
lazy from pabal._protocol.positions import Position
lazy from pabal.registry._client import RegistryClient
lazy from pabal.tables._expressions.expr import Expr
lazy from pabal.tables._row import Row

if TYPE_CHECKING:
    import polars

__all__ = [
    "ColumnOptions",
    "FileOptions",
    "FrameOptions",
    "HeadOptions",
    "ReadOptions",
    "WaitOptions",
    "check_options",
    "is_of_polars",
]

type Condition = str | Expr | Callable[[Row], object] | None
type Filter = Condition | polars.Expr
type Latest = bool | Literal["time", "growth"]


class HeadOptions(TypedDict, total=False):
    """`ReadOptions` without ``limit``, which ``head`` and ``tail`` take first."""

    partition: int | None
    partitions: Iterable[int] | None
    since: "Position | Mapping[int, int] | None"
    until: "Position | Mapping[int, int] | None"
    positions: MutableMapping[int, int] | None
    group: "GroupName | None"
    key: object
    latest: Latest
    unwrap: bool
    isolation_level: Literal["read_committed", "read_uncommitted"]
    registry: "str | RegistryClient | None"
    key_deserializer: "Deserializer | Format | None"
    value_deserializer: "Deserializer | Format | None"
    on_error: Literal["raise", "skip"]
    timeout: "Duration"


class ReadOptions(HeadOptions, total=False):
    """Which records `pabal.Topic` reads, and how it decodes them.

    Attributes
    ----------
    partition, partitions : int, iterable of int
        One partition, or several; by default all.
    since, until : int, str, datetime or timedelta
        An offset, a time, or a duration before now such as ``"1h"``. ``since`` is included and
        ``until`` is not. A time is compared with the timestamp of each record. A dict has an
        offset for each partition; one that it lacks stands at its start.
    positions : dict
        Only what is new since the last read with this dict, which begins empty. A read that
        succeeds stores the next offset of each partition in it.
    group : str
        The same with the committed offsets of a consumer group, which must have no members. The
        end of the block ``with cluster.group(name):`` commits them.
    key : object
        Only the records with this key, given as it was written or as a row shows it.
    latest : bool, "time" or "growth"
        Only the newest record of each key within the range, unless it is a delete. It gets the
        large values that it leaves out from earlier ones. A filter applies to these records.
        If a key is in several partitions, ``True`` raises where their order is in doubt. ``"time"``
        then takes the later timestamp, and ``"growth"`` the partition that the key got last.
    unwrap : bool
        Reads the records of Debezium and JsonConverter as the rows of their table, with its types.
        A delete becomes a tombstone. With ``unwrap=False``, ``latest`` takes records as they are.
    limit : int
        The most records to return.
    isolation_level : "read_committed" or "read_uncommitted"
        The second also reads the records of aborted and open transactions.
    registry : str or RegistryClient
        The schema registry for Avro, Protobuf and JSON Schema; by default that of the cluster.
    key_deserializer, value_deserializer : str or callable
        As for `pabal.Consumer`. ``"bytes"`` turns decoding off.
    on_error : "raise" or "skip"
        What happens to a record that cannot be decoded or judged by the filter, or does not fit
        its columns. Skipped records are counted in a `RuntimeWarning`.
    timeout : timedelta, str or float
        How long to wait without progress; 30 seconds by default.

    Examples
    --------
    >>> orders = cluster.create_topic("orders")
    >>> orders.write(["tea", "coffee", "mate"])
    3
    >>> orders.read(partition=0, since=1, until=2).values
    ['coffee']
    """

    limit: int | None


class FrameOptions(ReadOptions, total=False):
    """The columns of a frame, in addition to `ReadOptions`.

    Attributes
    ----------
    metadata : bool
        Whether partition, offset, timestamp and key come before the fields; true by default. If a
        field has one of these names, the record's column gets an underscore, as in ``_key``.
    columns : list of str
        Only these columns, in this order. ``"headers"`` may be among them.
    schema : mapping or pyarrow.Schema
        The types of some fields, as types of Python, Polars or Arrow. `str` takes every value.

    Examples
    --------
    >>> orders = cluster.create_topic("orders")
    >>> orders.write([{"cups": 2}, {"cups": "many"}])
    2
    >>> orders.to_arrow(columns=["offset", "cups"], schema={"cups": str}).to_pydict()
    {'offset': [0, 1], 'cups': ['2', 'many']}
    """

    metadata: bool
    columns: Sequence[str] | None
    schema: Any


class ColumnOptions(TypedDict, total=False):
    """Those of the `FrameOptions` that `Rows.to_polars` takes.

    Examples
    --------
    >>> _ = cluster.create_topic("orders").write([{"cups": 2}])
    >>> cluster.topic("orders").tail().to_arrow(columns=["offset", "cups"]).to_pydict()
    {'offset': [0], 'cups': [2]}
    """

    metadata: bool
    columns: Sequence[str] | None
    schema: Any
    on_error: Literal["raise", "skip"]


class WaitOptions(TypedDict, total=False):
    """Those of the `ReadOptions` that the waits of `pabal.Topic` take.

    Examples
    --------
    >>> orders = cluster.create_topic("orders")
    >>> orders.write(["tea", "coffee"], keys=["ann", "bob"])
    2
    >>> orders.wait_for(key="bob", value_deserializer="bytes").values
    [b'coffee']
    """

    key: object
    unwrap: bool
    partition: int | None
    since: "Position | None"
    isolation_level: Literal["read_committed", "read_uncommitted"]
    registry: "str | RegistryClient | None"
    key_deserializer: "Deserializer | Format | None"
    value_deserializer: "Deserializer | Format | None"
    on_error: Literal["raise", "skip"]


class FileOptions(TypedDict, total=False):
    """What `pabal.Topic.write` cannot find out from a CSV file. JSON takes only ``encoding``.

    `pabal.connect.CsvSource` describes these options. ``types`` also takes classes, such as `int`.

    Examples
    --------
    >>> FileOptions(encoding="cp949", date_order="dmy")
    {'encoding': 'cp949', 'date_order': 'dmy'}
    """

    encoding: str
    delimiter: str
    header_line: int
    columns: Sequence[str]
    decimal: Literal[".", ","]
    date_order: Literal["dmy", "mdy"]
    types: Mapping[str, str | type]
    null_values: Sequence[str]
    totals: Literal["skip", "keep"]


def is_of_polars(where: object) -> "TypeIs[polars.Expr]":
    """Return whether a filter is an expression of Polars, without importing Polars."""
    return isinstance(where, getattr(sys.modules.get("polars"), "Expr", ()))


def check_options(given: Iterable[str], kind: type) -> None:
    """Raise a `TypeError` for a name that this kind of options lacks."""
    for name in given:
        if name not in kind.__annotations__:
            known = kind.__annotations__
            way = hint("ReadOptions", name, known) or f"; the options are {', '.join(known)}"
            raise TypeError(f"unknown option {name!r} for reading a topic{way}")
