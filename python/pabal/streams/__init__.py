"""Stream processing: programs that read topics, transform their records and write topics.

A program is a `Streams`. docs/guides/streams.md is the manual.

>>> import pabal
>>> from pabal.streams import col
>>> text = pabal.Streams("text")
>>> lines = text.stream("lines", str)
>>> words = lines.select(word=col("value").str.split(" ")).explode("word")
>>> words.group_by("word").agg(count=col("word").count()).to("counts")
>>> text.apply(lines=["tea tea"])["counts"]
[{'word': 'tea', 'count': 2}]
"""

from pabal.streams._building.changes import IncompatibleProgramError, StateChange
from pabal.streams._building.flow import Flow, concat
from pabal.streams._building.grouped import Grouped, Windowed
from pabal.streams._building.stream import Stream
from pabal.streams._building.table import Table
from pabal.streams._drops import Drops
from pabal.streams._failures import FailedRecordError, Failure
from pabal.streams._functions.context import Context
from pabal.streams._live.reset import Leftovers
from pabal.streams._live.running import Running
from pabal.streams._live.topics import UnsuitableTopicError
from pabal.streams._offline.testing import OutputRecord, TestClock, TestDriver
from pabal.streams._program import Streams
from pabal.streams._queries import TableView
from pabal.streams._reports import StreamsError
from pabal.streams._times import OpenWindow, PartitionTime, Times
from pabal.streams.settings import StreamsSettings
from pabal.tables._expressions.expr import Expr
from pabal.tables._expressions.functions import (
    coalesce,
    col,
    concat_str,
    duration,
    from_epoch,
    lit,
    max_horizontal,
    min_horizontal,
    record,
    struct,
    when,
)

# Not in `__all__`, so that `import *` does not hide Python's own.
from pabal.tables._expressions.functions import len as len
from pabal.tables._expressions.windows import Window, hopping, session, sliding, tumbling

__all__ = [
    "Context",
    "Drops",
    "Expr",
    "FailedRecordError",
    "Failure",
    "Flow",
    "Grouped",
    "IncompatibleProgramError",
    "Leftovers",
    "OpenWindow",
    "OutputRecord",
    "PartitionTime",
    "Running",
    "StateChange",
    "Stream",
    "Streams",
    "StreamsError",
    "StreamsSettings",
    "Table",
    "TableView",
    "TestClock",
    "TestDriver",
    "Times",
    "UnsuitableTopicError",
    "Window",
    "Windowed",
    "coalesce",
    "col",
    "concat",
    "concat_str",
    "duration",
    "from_epoch",
    "hopping",
    "lit",
    "max_horizontal",
    "min_horizontal",
    "record",
    "session",
    "sliding",
    "struct",
    "tumbling",
    "when",
]
