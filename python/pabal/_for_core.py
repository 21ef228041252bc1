"""The functions and classes of the package that the native core uses, under its names for them.

``cpp/bindings`` names no other module of the package. Each is imported when it is first needed.
"""

from pkgutil import resolve_name

HOMES = {
    # Arguments and errors.
    "error_class": "pabal.errors:error_class",
    "named": "pabal._base.arguments:named",
    "refuse_keyword": "pabal._base.guesses:refuse_keyword",
    "seconds": "pabal._base.duration:seconds",
    "timestamp": "pabal._base.arguments:timestamp",
    "whole": "pabal._base.arguments:whole",
    # Sending.
    "deliver_the_rest": "pabal.producer:_deliver_the_rest",
    "json_name": "pabal._base.json_writing:name_text",
    "sent_json": "pabal._base.json_writing:SENT",
    "sent_key": "pabal._base.key_bytes:sent_key",
    # The methods of records and batches.
    "batch_table": "pabal.records:batch_table",
    "record_fields": "pabal.records:_fields",
    "record_text": "pabal.records:_text",
    "reduced_record": "pabal.records:_reduced",
    # Columns and the methods of frames.
    "Field": "pabal.rows.column_types:Field",
    "InfiniteDate": "pabal.rows.infinities:InfiniteDate",
    "InfiniteDatetime": "pabal.rows.infinities:InfiniteDatetime",
    "Type": "pabal.rows.column_types:Type",
    "frame_column": "pabal.rows.frames:column",
    "frame_dicts": "pabal.rows.frames:dicts",
    "frame_html": "pabal.rows.frames:html",
    "frame_summary": "pabal.rows.frames:summary",
}


def __getattr__(name: str) -> object:
    if name not in HOMES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found = globals()[name] = resolve_name(HOMES[name])
    return found
