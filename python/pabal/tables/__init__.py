"""A topic as a table: the options and the results of `pabal.Topic.read` and `pabal.Topic.write`."""

from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)
