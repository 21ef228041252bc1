"""The names that the user's own variables give to things, for the Python that pages show."""

import sys

__all__ = ["variable_of"]


def variable_of(value: object) -> str:
    """Return the variable of the notebook or script that holds this very value; or else nothing."""
    variables = list(vars(sys.modules["__main__"]).items())
    names = (name for name, held in variables if held is value and not name.startswith("_"))
    return "" if value is None else next(names, "")
