"""Recognizes the rows that pabal has exported with the positions and keys of their records."""

from collections.abc import Collection, Iterable

from pabal.tables._row import METADATA

__all__ = ["has_metadata", "refuse_export"]


def has_metadata(names: Iterable[str]) -> bool:
    """Return whether these columns begin like those of a topic's frame."""
    return tuple(str(name).lstrip("_") for name in list(names)[:4]) == METADATA


def refuse_export(
    topic: str, names: Collection[str], setting: str = 'value_serializer="json"'
) -> None:
    """Raise a `ValueError` if a row with these fields is a whole record, and not just its value."""
    if "offset" not in names and "_offset" not in names:
        return
    first = tuple(str(name).lstrip("_") for name in list(names)[:6])
    if has_metadata(first):
        what = f"a topic's records, with their {', '.join(METADATA)}"
        way = "copy records with write(topic.read()), or export them with metadata=False"
    elif first == ("topic", *METADATA, "value") and list(names)[6:] in ([], ["headers"]):
        what = "the records of a consumer, or those that `pabal consume --json` saves"
        way = (
            "copy records with write(topic.read()), or restore a file with "
            f"`pabal produce {topic} FILE --format json`"
        )
    elif {"_topic", "_partition", "_offset"} <= set(names):
        what = "the records that a sink has saved, with columns such as _key and _offset"
        way = "drop these columns from a frame of them, or save them with metadata=False"
    else:
        return
    raise ValueError(
        f"these rows look like {what}, and would become values in {topic}: {way}. To write all "
        f"columns as fields, pass {setting}"
    )
