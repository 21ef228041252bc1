"""The files that rotations have made of a log, such as ``app.log.1`` or ``app.log-20260131``."""

import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from io import BufferedReader
from pathlib import Path

_MOST_NUMBER_DIGITS = 5  # A longer suffix is a date.


@contextmanager
def rotated_since(
    log: Path, is_first: Callable[[BufferedReader], bool]
) -> Iterator[list[BufferedReader]]:
    """Open the newest rotated file that ``is_first``, and all later ones, in their order.

    They are opened at once, because the next rotation may rename them all. The list is empty if
    there is no such file, or if one of them cannot be read.
    """
    for separator in ".-_":
        with ExitStack() as stack:
            files: list[BufferedReader] = []
            for path in _newest_first(log, separator):
                try:
                    files.insert(0, stack.enter_context(path.open("rb")))
                except FileNotFoundError, IsADirectoryError:
                    continue
                except PermissionError:  # To read the older files would leave a gap.
                    break
                if is_first(files[0]):
                    yield files
                    return
    yield []


def _newest_first(log: Path, separator: str) -> list[Path]:
    """Sort by the names: a slow writer may still change a file after the next rotation."""
    pattern = re.compile(re.escape(log.name + separator) + r"(\d[\d._-]*)")
    ages: dict[Path, list[int]] = {}
    for path in log.parent.glob("*[0-9]"):
        if match := pattern.fullmatch(path.name):
            numbers = [int(digits) for digits in re.findall(r"\d+", match[1])]
            is_date = len(match[1]) > _MOST_NUMBER_DIGITS
            ages[path] = [-number for number in numbers] if is_date else numbers
    return sorted(ages, key=ages.__getitem__)
