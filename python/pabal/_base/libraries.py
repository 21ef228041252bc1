"""Imports optional libraries when they are first needed."""

from __future__ import annotations

import importlib
import shlex
from typing import Any

__all__ = ["library"]


def library(module: str, package: str) -> Any:
    """Return a module, or raise an ImportError that names the package to install.

    `package` is never an extra of pabal: pip could look for pabal in an index, which lacks it.

    Examples
    --------
    >>> library("tea.green", "teapot")
    Traceback (most recent call last):
    ImportError: tea.green is not installed: pip install teapot
    """
    try:
        return importlib.import_module(module)
    except ImportError as error:
        remedy = shlex.join(["pip", "install", *package.split()])
        if isinstance(error, ModuleNotFoundError) and f"{module}.".startswith(f"{error.name}."):
            raise ImportError(f"{module} is not installed: {remedy}") from None
        raise ImportError(f"cannot import {module} ({error}): {remedy}") from error
