"""Connectors: tables, files and services to topics, and back.

A `Worker` runs them. Write one of your own as a `Source` or a `Sink`.
"""

import sys

from pabal._base.guesses import GuidingModule
from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)

sys.modules[__name__].__class__ = GuidingModule  # Users of databases try pabal.connect(address).
