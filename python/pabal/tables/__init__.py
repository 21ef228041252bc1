"""A topic as a table: the options and the results of `pabal.Topic.read` and `pabal.Topic.write`."""

from pabal._base.exports import guide_to_exports
lazy from pabal.tables._options import (
    ColumnOptions,
    FileOptions,
    FrameOptions,
    ReadOptions,
    WaitOptions,
)
lazy from pabal.tables._playing.player import Player
lazy from pabal.tables._row import Row
lazy from pabal.tables._row_headers import RowHeaders
lazy from pabal.tables._row_list import Rows
lazy from pabal.tables._topic_config import TopicConfig

__all__ = [
    "ColumnOptions",
    "FileOptions",
    "FrameOptions",
    "Player",
    "ReadOptions",
    "Row",
    "RowHeaders",
    "Rows",
    "TopicConfig",
    "WaitOptions",
]

guide_to_exports(globals())
