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
    "deliver_the_rest": "pabal._client.producing.producer:_deliver_the_rest",
    "json_name": "pabal._client.serializing.json_writing:name_text",
    "sent_json": "pabal._client.serializing.json_writing:SENT",
    "sent_key": "pabal._client.serializing.key_bytes:sent_key",
    # The methods of records and batches.
    "batch_table": "pabal._protocol.records:batch_table",
    "record_fields": "pabal._protocol.records:_fields",
    "record_text": "pabal._protocol.records:_text",
    "reduced_record": "pabal._protocol.records:_reduced",
    # Columns and the methods of frames.
    "Field": "pabal._rows.column_types:Field",
    "InfiniteDate": "pabal._rows.infinities:InfiniteDate",
    "InfiniteDatetime": "pabal._rows.infinities:InfiniteDatetime",
    "Type": "pabal._rows.column_types:Type",
    "frame_column": "pabal._rows.frames:column",
    "frame_dicts": "pabal._rows.frames:dicts",
    "frame_html": "pabal._rows.frames:html",
    "frame_summary": "pabal._rows.frames:summary",
}


def __getattr__(name: str) -> object:
    if name not in HOMES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found = globals()[name] = resolve_name(HOMES[name])
    return found
