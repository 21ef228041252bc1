"""Looks into libraries that the program may have imported, without importing them."""

import sys
lazy from typing import Any

__all__ = ["loaded"]


def loaded(module: str, name: str, default: object = None) -> Any:
    """Return an attribute of an imported module, or else ``default``.

    A module is in `sys.modules` while another thread still imports it, and may then lack the name.

    Examples
    --------
    >>> loaded("math", "pi", 3), loaded("math", "tea", 3)
    (3.141592653589793, 3)
    """
    return getattr(sys.modules.get(module), name, default)
