"""Who has written the records of a cluster that tests share: this test, a fixture or another."""

from collections.abc import Hashable, Mapping
from typing import Literal

__all__ = ["Author", "Authors", "Ends"]

type Author = Literal["this test", "wider fixture", "earlier test"]
type Place = tuple[str, int]  # A topic's id, and a partition.
type Ends = Mapping[Place, int]


class Authors:
    """The log end offsets at the start of the test, and around the set-up of each wider fixture.

    Without any, as outside pytest, all records are those of this test.

    Examples
    --------
    >>> authors, orders = Authors(), ("id", 0)
    >>> authors.add_fixture("menu", {orders: 1}, {orders: 2})
    >>> authors.begin_test({orders: 3})
    >>> [authors.of(orders, offset) for offset in range(4)]
    ['earlier test', 'wider fixture', 'earlier test', 'this test']
    """

    def __init__(self) -> None:
        self.test_starts: Ends = {}
        self._of_fixtures: dict[Hashable, dict[Place, range]] = {}

    def begin_test(self, ends: Ends) -> None:
        """Note where the records of the next test begin."""
        self.test_starts = ends

    def add_fixture(self, fixture: Hashable, before: Ends, after: Ends) -> None:
        """Note that a wider fixture has written the records between these offsets."""
        ranges = ((place, range(before.get(place, 0), end)) for place, end in after.items())
        self._of_fixtures.setdefault(fixture, {}).update(one for one in ranges if one[1])

    def drop_fixture(self, fixture: Hashable) -> None:
        """Let the records of a fixture that has ended count as a test's."""
        self._of_fixtures.pop(fixture, None)

    def of(self, place: Place, offset: int) -> Author:
        """Return who has written a record."""
        if any(offset in ranges.get(place, ()) for ranges in list(self._of_fixtures.values())):
            return "wider fixture"
        return "earlier test" if offset < self.test_starts.get(place, 0) else "this test"

    def has_test_written(self, place: Place, offsets: range) -> bool:
        """Return whether this test has written one of these records."""
        first = max(offsets.start, self.test_starts.get(place, 0))
        return any(self.of(place, one) == "this test" for one in range(first, offsets.stop))
