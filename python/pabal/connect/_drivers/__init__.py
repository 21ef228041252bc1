"""What the source and the sink of a database share: connections, and the spelling of names."""


def quoted(*names: str, mark: str = '"') -> str:
    """Return a name for use in SQL; several names are joined by dots."""
    return ".".join(mark + name.replace(mark, 2 * mark) + mark for name in names)
