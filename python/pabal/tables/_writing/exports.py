"""Recognizes the rows that pabal has exported with the positions and keys of their records."""

from __future__ import annotations

from collections.abc import Collection

from pabal.tables._row import METADATA

__all__ = ["refuse_export"]


def refuse_export(
    topic: str, names: Collection[str], setting: str = 'value_serializer="json"'
) -> None:
    """Raise a `ValueError` if a row with these fields is a whole record, and not just its value."""
    if "offset" not in names and "_offset" not in names:
        return
    first = tuple(str(name).lstrip("_") for name in list(names)[:6])
    if first[:4] == METADATA:
        what = f"a topic's records, with their {', '.join(METADATA)}"
        way = "copy records with write(topic.read()), or export them with metadata=False"
    elif first == ("topic", *METADATA, "value"):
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
