"""The functions and classes of the package that the native core uses, under its names for them.

``cpp/bindings`` names no other module of the package.
"""

# ruff: noqa: F401

lazy from pabal._base.arguments import named, timestamp, whole
lazy from pabal._base.duration import seconds
lazy from pabal._base.guesses import refuse_keyword
lazy from pabal._client.serializing.json_writing import SENT as sent_json
lazy from pabal._client.serializing.json_writing import name_text as json_name
lazy from pabal._client.serializing.key_bytes import sent_key
lazy from pabal._protocol.records import batch_table, record_fields, record_text, reduced_record
lazy from pabal._rows.column_types import Field, Type
lazy from pabal._rows.frames import column as frame_column
lazy from pabal._rows.frames import dicts as frame_dicts
lazy from pabal._rows.frames import html as frame_html
lazy from pabal._rows.frames import summary as frame_summary
lazy from pabal._rows.infinities import InfiniteDate, InfiniteDatetime
lazy from pabal.errors import error_class
