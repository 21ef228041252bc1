"""Lets a package import each of its names when that is first used.

The command line and the pytest plugin are loaded on every run, and need few of them.
"""

from __future__ import annotations

from collections.abc import Callable

import lazy_loader  # type: ignore[import-untyped, unused-ignore]


def names_of_stub(
    package: str, file: str
) -> tuple[Callable[[str], object], Callable[[], list[str]], list[str]]:
    """Return ``__getattr__``, ``__dir__`` and ``__all__`` for the imports of ``__init__.pyi``."""
    load, listed, names = lazy_loader.attach_stub(package, file)

    def load_or_hint(name: str) -> object:
        if name not in names:
            from pabal._base.guesses import refuse_module_attribute

            refuse_module_attribute(package, names, name)
        return load(name)

    return load_or_hint, listed, names
