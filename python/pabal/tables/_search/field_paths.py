"""The fields that a condition reads, and how it gets those that only a record's row has.

A row may show more than the JSON of its record: what a deserializer has made, or the ``seconds``
of a duration that Protobuf's JSON spells as ``"90s"``.
"""

from collections.abc import Callable, Iterable
from functools import reduce
from operator import getitem
from typing import Any

from pabal.tables._search.terms import Term, parsed

Path = tuple[str | int, ...]  # Names of fields, and indexes of items.


def paths_into(whole: Term, terms: Iterable[Term]) -> list[Path]:
    """Return the paths that the terms read in the key or the value, the shortest first.

    Examples
    --------
    >>> from pabal.tables._search import language, terms
    >>> paths_into(terms.VALUE, terms.walk(language.parse("lines[0].cups > 2")))
    [('lines',), ('lines', 0), ('lines', 0, 'cups')]
    """
    paths = set()
    for term in terms:
        inner, steps = term, list[str | int]()
        while inner._function in ("member", "item"):
            step = inner._value
            steps.append(step.decode() if isinstance(step, bytes) else int(step))
            inner = inner._arguments[0]
        if steps and inner == parsed(whole):
            paths.add(tuple(reversed(steps)))
    return sorted(paths, key=len)


def completed(document: Any, paths: list[Path], show: Callable[[], object]) -> Any:
    """Add the paths that a document lacks from the result of ``show``, and return the document.

    Examples
    --------
    >>> completed({"tip": 5, "n": 1}, [("tip", "value")], lambda: {"tip": {"value": 5}, "n": 2})
    {'tip': {'value': 5}, 'n': 1}
    """
    if missing := [path for path in paths if not _has(document, path)]:
        shown = show()
        for path in missing:
            if _has(shown, path):
                document = _with_path(document, shown, path)
    return document


def overlaid(document: Any, paths: list[Path], shown: Any) -> Any:
    """Return a document in which these paths have the values that a deserializer shows.

    Examples
    --------
    >>> overlaid({"price": 2, "n": 1}, [("price",), ("n",)], {"price": 200})
    {'price': 200, 'n': 1}
    """
    for path in paths:
        if _has(document, path) and _has(shown, path):
            value = reduce(getitem, path, shown)
            if not isinstance(value, dict):  # The longer paths choose among its fields.
                reduce(getitem, path[:-1], document)[path[-1]] = value
    return completed(document, paths, lambda: shown)


def _has(document: Any, path: Path) -> bool:
    for step in path:
        is_container = isinstance(document, dict if isinstance(step, str) else list)
        if not is_container:
            return False
        try:
            document = document[step]
        except LookupError:
            return False
    return True


def _with_path(document: Any, shown: Any, path: Path) -> Any:
    if not path:
        return document
    step = path[0]
    if _has(document, (step,)):
        document[step] = _with_path(document[step], shown[step], path[1:])
    elif isinstance(document, dict) and isinstance(shown, dict):
        document[step] = shown[step]
    else:
        return shown
    return document
