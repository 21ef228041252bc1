"""The headers of a row, which can be looked up by name."""

from typing import SupportsIndex, overload

__all__ = ["RowHeaders"]

type _Pair = tuple[str, bytes | None]


class RowHeaders(list[_Pair]):
    """A list of (name, value) pairs. ``headers["name"]`` is the last value with that name.

    Examples
    --------
    >>> headers = RowHeaders([("source", b"till")])
    >>> headers["source"], "source" in headers, headers[0]
    (b'till', True, ('source', b'till'))
    """

    __slots__ = ("_original",)  # That of the row, which `dataclasses.replace` would lose.
    _original: object

    @overload
    def get(self, name: str) -> bytes | None: ...
    @overload
    def get[T](self, name: str, default: T) -> bytes | T | None: ...
    def get(self, name: str, default: object = None) -> object:
        """The value of the last header with this name, or ``default`` if there is none.

        Examples
        --------
        >>> RowHeaders([("source", b"till")]).get("attempt", b"1")
        b'1'
        """
        return dict(self).get(name, default)

    @overload
    def __getitem__(self, index: SupportsIndex, /) -> _Pair: ...
    @overload
    def __getitem__(self, index: slice, /) -> list[_Pair]: ...
    @overload
    def __getitem__(self, index: str, /) -> bytes | None: ...
    def __getitem__(self, index: SupportsIndex | slice | str, /) -> object:
        if not isinstance(index, str):
            return super().__getitem__(index)
        values = dict(self)
        if index not in values:
            raise KeyError(f"there is no header {index!r} (headers: {', '.join(values) or 'none'})")
        return values[index]

    def __contains__(self, item: object, /) -> bool:
        return item in dict(self) if isinstance(item, str) else super().__contains__(item)
