"""`Partition`: the state of one partition, with the reading methods of its topic."""

from collections.abc import Iterator
from dataclasses import astuple
from typing import TYPE_CHECKING, Any, Protocol, Unpack

from pabal._base.guesses import guiding
from pabal._protocol.partitions import PartitionState
lazy from pabal.tables import FrameOptions, ReadOptions, Row, Rows
lazy from pabal.tables._options import Filter, HeadOptions
lazy from pabal.tables._row import has_row

if TYPE_CHECKING:
    import polars

__all__ = ["Partition"]


class _Topic(Protocol):
    def _rows(self, options: ReadOptions) -> Iterator[Row]: ...
    def read(self, where: Filter, **options: Unpack[ReadOptions]) -> Rows: ...
    def head(self, limit: int, where: Filter, **options: Unpack[HeadOptions]) -> Rows: ...
    def tail(self, limit: int, where: Filter, **options: Unpack[HeadOptions]) -> Rows: ...
    def count(self, where: Filter, **options: Unpack[ReadOptions]) -> int: ...
    def to_polars(self, where: Filter, **options: Unpack[FrameOptions]) -> "polars.DataFrame": ...
    def to_pandas(self, where: Filter, **options: Unpack[FrameOptions]) -> Any: ...
    def to_arrow(self, where: Filter, **options: Unpack[FrameOptions]) -> Any: ...


@guiding(unwrapped=["__init__"])
class Partition(PartitionState):
    """What `pabal.Topic.partition` returns: a `pabal.PartitionState` that can read its records.

    The leader and the replicas are those at the time of that call; each read goes to the brokers.
    The methods take the options of the topic's methods.

    Examples
    --------
    >>> orders = cluster.create_topic("orders", partitions=2)
    >>> orders.write(["tea", "coffee"], partition=1)
    2
    >>> [len(orders.partition(index)) for index in range(2)], orders.partition(1).tail(1).values
    ([0, 2], ['coffee'])
    """

    _topic: _Topic

    def read(self, where: Filter = None, **options: Unpack[ReadOptions]) -> Rows:
        """Like `pabal.Topic.read`. With ``group=``, the end of that group's block commits."""
        return self._topic.read(where, **self._own(options))

    def head(self, limit: int = 5, where: Filter = None, **options: Unpack[HeadOptions]) -> Rows:
        """Like `pabal.Topic.head`. With ``group=``, the end of that group's block commits."""
        return self._topic.head(limit, where, **self._own(options))

    def tail(self, limit: int = 5, where: Filter = None, **options: Unpack[HeadOptions]) -> Rows:
        """Like `pabal.Topic.tail`. It takes no ``group=``, and commits nothing."""
        return self._topic.tail(limit, where, **self._own(options))

    def count(self, where: Filter = None, **options: Unpack[ReadOptions]) -> int:
        """Like `pabal.Topic.count`. It only looks at ``group=``, and commits nothing."""
        return self._topic.count(where, **self._own(options))

    def to_polars(
        self, where: Filter = None, **options: Unpack[FrameOptions]
    ) -> "polars.DataFrame":
        """Like `pabal.Topic.to_polars`. With ``group=``, the end of that group's block commits."""
        return self._topic.to_polars(where, **self._own(options))

    def to_pandas(self, where: Filter = None, **options: Unpack[FrameOptions]) -> Any:
        """Like `pabal.Topic.to_pandas`. With ``group=``, the end of that group's block commits."""
        return self._topic.to_pandas(where, **self._own(options))

    def to_arrow(self, where: Filter = None, **options: Unpack[FrameOptions]) -> Any:
        """Like `pabal.Topic.to_arrow`. With ``group=``, the end of that group's block commits."""
        return self._topic.to_arrow(where, **self._own(options))

    def _own(self, options: HeadOptions) -> dict[str, Any]:
        if "partition" in options or "partitions" in options:
            raise TypeError(f"this is partition {self.index}: the topic's methods read the others")
        return {**options, "partition": self.index}

    def __iter__(self) -> Iterator[Row]:
        return self._topic._rows({"partition": self.index})

    def __contains__(self, row: object) -> bool:
        return has_row(self, row)

    def __len__(self) -> int:
        return self.count()

    def __bool__(self) -> bool:
        return True  # Also without records.

    # As a value, it is the PartitionState that `Topic.describe` lists.

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PartitionState) and astuple(self) == astuple(other)

    def __hash__(self) -> int:
        return super().__hash__()

    def __repr__(self) -> str:
        return repr(PartitionState(*astuple(self)))

    def __reduce__(self) -> tuple[type[PartitionState], tuple[Any, ...]]:
        return PartitionState, astuple(self)


def partition_of(topic: _Topic, state: PartitionState) -> Partition:
    """Return the partition of a topic that is in this state."""
    partition = Partition(*astuple(state))
    partition._topic = topic
    return partition
