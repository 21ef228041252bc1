"""A topic as a table: the parts with which `pabal.Topic` writes and reads rows and frames."""

from pabal.tables.options import ColumnOptions, FileOptions, FrameOptions, ReadOptions, WaitOptions
from pabal.tables.row import Row
from pabal.tables.row_headers import RowHeaders
from pabal.tables.row_list import Rows
from pabal.tables.topic_config import TopicConfig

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
