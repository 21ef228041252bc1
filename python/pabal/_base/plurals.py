"""Numbers with their nouns, for messages."""

__all__ = ["counted"]


def counted(number: int, noun: str, plural: str = "", *, commas: bool = False) -> str:
    """Return a number with its noun. ``plural`` is needed unless it is the noun with an s.

    Examples
    --------
    >>> counted(1, "record"), counted(3, "record")
    ('1 record', '3 records')
    >>> counted(1200, "batch", "batches", commas=True)
    '1,200 batches'
    """
    digits = f"{number:,}" if commas else str(number)
    return f"{digits} {noun if number == 1 else plural or f'{noun}s'}"
