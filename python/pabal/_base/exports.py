"""Completion and hints for a package whose names are lazy imports."""

lazy from typing import Any, NoReturn

lazy from pabal._base.guesses import refuse_module_attribute

__all__ = ["guide_to_exports"]


def guide_to_exports(package: dict[str, Any]) -> None:
    """Make `dir` list the ``__all__`` of these globals, and give a wrong name a hint.

    Type checkers would accept every name of a package in which they saw a ``__getattr__``.
    """
    name, exported = package["__name__"], package["__all__"]

    def refuse(attribute: str) -> NoReturn:
        __tracebackhide__ = True
        if attribute.startswith("_"):  # Python asks this before it imports a private submodule.
            raise AttributeError(f"module {name!r} has no attribute {attribute!r}", name=attribute)
        refuse_module_attribute(name, exported, attribute)

    package.update(__dir__=exported.copy, __getattr__=refuse)
