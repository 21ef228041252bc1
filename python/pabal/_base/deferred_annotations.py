"""Reads annotations that may name something which is imported only for type checkers.

Such a name needs no quotes, and raises an error when it is read (PEP 649).
All annotations of that function or class are then returned as strings, as if they were quoted.
"""

import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import Any

__all__ = ["UNRESOLVED", "annotations_of", "signature_of"]

# For a missing name, submodule or lazy import, and for a class that is generic only in its stub.
UNRESOLVED = (NameError, AttributeError, ImportError, TypeError)


def annotations_of(cls: type) -> dict[str, Any]:
    """Return the annotations of a class, without those of its bases."""
    try:
        return inspect.get_annotations(cls)
    except UNRESOLVED:
        return inspect.get_annotations(cls, format=Format.STRING)


def signature_of(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Return what `inspect.signature` does."""
    try:
        return inspect.signature(function, follow_wrapped=follow_wrapped)
    except UNRESOLVED:
        return inspect.signature(
            function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING
        )
