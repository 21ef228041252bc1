"""How long a row waits for the rows of other partitions."""

from pabal._base.real_time import monotonic

_QUIET_SECONDS = 10.0
_LONGEST_SECONDS = 600.0


class Patience:
    """Lasts while other partitions get further, and for some seconds after that."""

    def __init__(self) -> None:
        self._since = self._changed_at = monotonic()
        self._progress: object = None
        self.has_ended = False

    def lasts(self, progress: object) -> bool:
        """Return whether to wait on. ``progress`` says where the other partitions stand."""
        now = monotonic()
        if progress != self._progress:
            self._progress, self._changed_at = progress, now
        if now - self._changed_at >= _QUIET_SECONDS or now - self._since >= _LONGEST_SECONDS:
            self.has_ended = True
        return not self.has_ended

    def is_stale(self) -> bool:
        """Return whether it began so long ago that another row deserves to wait again."""
        return self.has_ended and monotonic() - self._since >= 2 * _LONGEST_SECONDS
