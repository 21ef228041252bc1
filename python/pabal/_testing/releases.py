"""The release of Kafka that the markers of a test choose, or the several that they list."""

from collections.abc import Sequence
from functools import reduce

import pytest

from pabal._protocol.like_kafka import within

__all__ = ["is_one_of_several", "parametrize_releases", "release_of"]

_PARAMETER = "pabal_like_kafka"  # Of a test that runs on several releases.


def parametrize_releases(metafunc: pytest.Metafunc, markers: Sequence[pytest.Mark]) -> None:
    """Make one test for each value, if the ``like_kafka`` of the markers is a list."""
    values = _marked(markers)
    if isinstance(values, list | tuple) and values:
        metafunc.fixturenames.append(_PARAMETER)
        # With this scope, pytest runs a module's tests release by release.
        metafunc.parametrize(_PARAMETER, values, ids=list(map(str, values)), scope="module")


def release_of(item: pytest.Item, markers: Sequence[pytest.Mark]) -> object:
    """The ``like_kafka`` of the markers; of a list, the value that this test has got."""
    if not isinstance(value := _marked(markers), list | tuple):
        return value
    if is_one_of_several(item):
        return _parameters(item)[_PARAMETER]
    if _values(markers)[0] is True:  # The list is only inherited.
        return True
    raise ValueError(
        "a list as like_kafka needs at least one value, and a test that pytest can "
        "parametrize: it does not work in a unittest.TestCase, or in pytest.param"
    )


def is_one_of_several(item: pytest.Item) -> bool:
    """Whether `parametrize_releases` has made this test."""
    return _PARAMETER in _parameters(item)


def _parameters(item: pytest.Item) -> dict[str, object]:
    return getattr(getattr(item, "callspec", None), "params", {})


def _values(markers: Sequence[pytest.Mark]) -> list[object]:
    """The values of the markers, the nearest first."""
    return [marker.kwargs["like_kafka"] for marker in markers if "like_kafka" in marker.kwargs]


def _marked(markers: Sequence[pytest.Mark]) -> object:
    values: list[object] = [False, *reversed(_values(markers))]
    return reduce(within, values)
