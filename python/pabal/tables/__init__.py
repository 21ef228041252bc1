"""A topic as a table: the parts with which `pabal.Topic` writes and reads rows and frames."""

from pabal.tables.options import FileOptions, FrameOptions, ReadOptions, WaitOptions
from pabal.tables.row import Row, Rows
from pabal.tables.topic_config import TopicConfig

__all__ = [
    "FileOptions",
    "FrameOptions",
    "ReadOptions",
    "Row",
    "Rows",
    "TopicConfig",
    "WaitOptions",
]
