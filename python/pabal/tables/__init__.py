"""A topic as a table: the parts with which `pabal.Topic` writes and reads rows and frames."""

from pabal.tables._options import ColumnOptions, FileOptions, FrameOptions, ReadOptions, WaitOptions
from pabal.tables._row import Row
from pabal.tables._row_headers import RowHeaders
from pabal.tables._row_list import Rows
from pabal.tables._topic_config import TopicConfig

__all__ = [
    "ColumnOptions",
    "FileOptions",
    "FrameOptions",
    "ReadOptions",
    "Row",
    "RowHeaders",
    "Rows",
    "TopicConfig",
    "WaitOptions",
]
