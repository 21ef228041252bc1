"""The layouts of requests and responses. They are kio's, and so independent of ``cpp/schema``."""

from __future__ import annotations

import dataclasses
import functools
from typing import Any

from kio.index import load_entity_schema
from kio.schema.index import api_key_map as API_NAMES
from kio.static.constants import EntityType
from kio.static.primitive import i64

__all__ = ["API_NAMES", "layouts"]

_INHERITED = ("__type__", "__version__", "__flexible__", "__api_key__", "__header_schema__")
_TOKEN_APIS = {f"{verb}_delegation_token" for verb in ("create", "renew", "expire")}
_TOKEN_TIMES = ("issue_timestamp", "expiry_timestamp", "max_timestamp")


@functools.cache
def layouts(api: str, version: int) -> tuple[Any, Any]:
    """The classes of the request and the response."""
    request = load_entity_schema(api, version, EntityType.request)
    response = load_entity_schema(api, version, EntityType.response)
    return request, _with_plain_times(response) if api in _TOKEN_APIS else response


def _with_plain_times(response: Any) -> Any:
    """kio reads these times as dates, which fails for the -1 in Kafka's error responses."""
    fields = [
        (each.name, i64, dataclasses.field(metadata={"kafka_type": "int64"}))
        if each.name in _TOKEN_TIMES
        else (each.name, each.type, each)
        for each in dataclasses.fields(response)
    ]
    inherited = {each: getattr(response, each) for each in _INHERITED}
    return dataclasses.make_dataclass(
        response.__name__, fields, namespace=inherited, frozen=True, kw_only=True
    )
