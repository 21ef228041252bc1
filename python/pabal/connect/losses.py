"""What a sink has lost, or may have lost, for its log and its status."""

from __future__ import annotations

import logging
from dataclasses import dataclass

from pabal.plurals import counted
from pabal.records import TopicPartition


@dataclass
class Losses:
    """The losses of one task since it was started."""

    log: logging.Logger
    offset_count: int = 0
    warning: str = ""  # The latest.

    def warn(self, warning: str) -> None:
        """Log a warning, and keep it in the status."""
        if warning != self.warning:
            self.warning = warning
            self.log.warning("%s", warning)

    def report(self, at: TopicPartition, count: int, log_start: int) -> None:
        """Log that unread records were deleted, and keep that in the status."""
        self.offset_count += count
        self.warn(
            f"up to {counted(count, 'record')} of {at.topic}-{at.partition} before offset "
            f"{log_start} {'was' if count == 1 else 'were'} deleted before the sink read "
            f"{'it' if count == 1 else 'them'}; raise the topic's retention"
        )
