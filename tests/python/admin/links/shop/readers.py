"""The model of the parts that handle each order once."""

from pabal.admin._links import FailOver
from python.admin.links.shop.log import Log
from python.admin.links.shop.part import Part, names, require
from python.admin.links.shop.till import ids_in


class Reader(Part):
    """A part that handles each order once, unless the report of a fail-over has named it."""

    name: str

    def __init__(self) -> None:
        self.recent: set[int] = set()  # The orders that it has handled since the last sync.
        self.excused: set[int] = set()

    def synced(self) -> None:
        self.recent.clear()


class Worker(Reader):
    """A reader whose work the test sees as it happens."""

    def __init__(self, log: Log) -> None:
        super().__init__()
        self._log = log
        self._done: set[int] = set()

    def waiting(self) -> set[int]:
        return ids_in(self._log) - self._done

    def failed_over(self, report: FailOver) -> None:
        if names(report, self.name):
            self.excused |= self.recent

    def handle(self, order: int) -> None:
        require(order in ids_in(self._log), f"{self.name} gets the uncommitted order {order}")
        is_due = order not in self._done or order in self.excused
        require(is_due, f"{self.name} gets order {order} again, and no report has said so")
        self.excused.discard(order)
        self._done.add(order)
        self.recent.add(order)
