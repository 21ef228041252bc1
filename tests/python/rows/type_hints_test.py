"""Annotations that are strings name what the calling frames have."""

from collections import UserDict

from pabal._rows.type_hints import resolve


class Scope(UserDict):
    """The variables of a frame, which note the names that were sought in vain."""

    def __init__(self, **variables):
        super().__init__(variables)
        self.missed = []

    def __missing__(self, name):
        self.missed.append(name)
        raise KeyError(name)


def test_a_frame_is_not_searched_for_the_names_of_all_others():
    """That would take the square of the time in a deep stack, such as that of pytest."""
    scope = Scope(resolve=resolve, Price=float)
    assert eval("resolve('list[Price]', resolve)", {}, scope) == list[float]
    assert scope.missed == []


def test_the_function_that_defines_a_class_comes_before_a_nearer_caller():
    price = float

    class Order:
        pass

    def caller(price):
        return resolve("price", Order)

    assert caller(int) is price


def test_the_nearest_caller_comes_before_the_others():
    def inner(price):
        return resolve("price", Scope)

    def outer(price):
        return inner(int)

    assert outer(float) is int
