"""The types of SQLite's columns."""

# SQLite's rules for the affinity of a declared type, in its order.
_AFFINITIES = {
    "INT": "int64",
    **dict.fromkeys(("CHAR", "CLOB", "TEXT"), "text"),
    "BLOB": "bytes",
    **dict.fromkeys(("REAL", "FLOA", "DOUB"), "float64"),
}


def affinity(declared: str) -> str:
    """Return the type that SQLite prefers for a column's values; ``any`` if there are several.

    Examples
    --------
    >>> affinity("varchar(20)"), affinity("decimal(8,2)")
    ('text', 'any')
    """
    return next((kind for part, kind in _AFFINITIES.items() if part in declared.upper()), "any")
