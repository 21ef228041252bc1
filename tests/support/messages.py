"""The layouts of requests and responses: kio's, and those of Kafka 4.4 that kio lacks.

The latter are derived from kio's nearest layout, so they stay independent of ``cpp/schema``.
"""

from __future__ import annotations

import dataclasses
import functools
import typing
import uuid
from typing import Any

from kio.index import load_entity_schema
from kio.schema.index import api_key_map
from kio.static.constants import EntityType
from kio.static.primitive import i8, i16, i32, i64

API_NAMES = {
    **api_key_map,
    93: "streams_group_topology_description_update",
    94: "unregister_controller",
}

# Name, type and further properties, as `dataclasses.make_dataclass` takes them.
Field = tuple[str, Any, Any]
_INHERITED = ("__type__", "__version__", "__flexible__", "__api_key__", "__header_schema__")


@functools.cache
def layouts(api: str, version: int) -> tuple[Any, Any]:
    """The classes of the request and the response."""
    return _NEWER.get((api, version)) or _of_kio(api, version)


def _of_kio(api: str, version: int) -> tuple[Any, Any]:
    return (
        load_entity_schema(api, version, EntityType.request),
        load_entity_schema(api, version, EntityType.response),
    )


def _field(name: str, hint: Any, kafka_type: str, default: Any = dataclasses.MISSING) -> Field:
    return name, hint, dataclasses.field(default=default, metadata={"kafka_type": kafka_type})


def _changed(struct: Any, *appended: Field, **replaced: Field) -> Any:
    """A copy of a struct with further fields, and others in place of the named ones."""
    fields = [
        replaced.get(each.name, (each.name, each.type, each)) for each in dataclasses.fields(struct)
    ]
    return _struct(struct, struct.__name__, *fields, *appended)


def _items_changed(struct: Any, array: str, *appended: Field, **replaced: Field) -> Any:
    """A copy of a struct in which the items of an array are `_changed`."""
    item = typing.get_args(typing.get_type_hints(struct)[array])[0]
    hint = tuple[_changed(item, *appended, **replaced), ...]
    return _changed(struct, **{array: (array, hint, dataclasses.field())})


def _api_versions_5() -> tuple[Any, Any]:
    request, response = _of_kio("api_versions", 4)
    ids = _field("cluster_id", str | None, "string"), _field("node_id", i32, "int32", -1)
    return _changed(request, *ids), response


def _txn_offset_commit_6() -> tuple[Any, Any]:
    request, response = (
        _items_changed(each, "topics", name=_field("topic_id", uuid.UUID | None, "uuid"))
        for each in _of_kio("txn_offset_commit", 5)
    )
    return request, response


def _delete_groups_3() -> tuple[Any, Any]:
    request, response = _of_kio("delete_groups", 2)
    message = _field("error_message", str | None, "string")
    return request, _items_changed(response, "results", message)


def _unregister_controller_0() -> tuple[Any, Any]:
    request, response = _of_kio("unregister_broker", 0)
    request = _changed(request, broker_id=_field("controller_id", i32, "int32"))
    request.__api_key__ = 94
    # The error stays a number, because kio has no name for CONTROLLER_ID_NOT_REGISTERED.
    return request, _changed(response, error_code=_field("error_code", i16, "int16"))


def _struct(like: Any, name: str, *fields: Field) -> Any:
    """A struct of the same API with these fields."""
    inherited = {each: getattr(like, each) for each in _INHERITED}
    return dataclasses.make_dataclass(name, fields, namespace=inherited, frozen=True, kw_only=True)


def _nested(name: str, hint: Any) -> Field:
    return name, hint, dataclasses.field()


def _topology_description(like: Any) -> Any:
    names = tuple[str, ...]
    node = _struct(
        like,
        "Node",
        _field("name", str, "string"),
        _field("node_type", i8, "int8"),
        _field("source_topics", names, "string"),
        _field("sink_topic", str | None, "string"),
        _field("stores", names, "string"),
        _field("successors", names, "string"),
    )
    nodes = _nested("nodes", tuple[node, ...])
    part = _struct(like, "Subtopology", _field("subtopology_id", str, "string"), nodes)
    store = _struct(like, "GlobalStore", _nested("source", node), _nested("processor", node))
    parts = _nested("subtopologies", tuple[part, ...]), _nested("global_stores", tuple[store, ...])
    return _struct(like, "TopologyDescription", *parts)


def _streams_group_heartbeat_1() -> tuple[Any, Any]:
    request, response = _of_kio("streams_group_heartbeat", 0)
    added = {
        "task_offset_interval": _field("acceptable_recovery_lag", i64, "int64"),
        "warmup_tasks": _field("topology_description_required", bool, "bool"),
    }
    fields = []
    for each in dataclasses.fields(response):
        if each.name != "acceptable_recovery_lag":
            fields.append((each.name, each.type, each))
        if each.name in added:
            fields.append(added[each.name])
    return request, _struct(response, response.__name__, *fields)


def _streams_group_describe_1() -> tuple[Any, Any]:
    request, response = _of_kio("streams_group_describe", 0)
    return _changed(request, _field("include_topology_description", bool, "bool")), _items_changed(
        response,
        "groups",
        _nested("topology_description", _topology_description(response) | None),
        _field("topology_description_status", i8, "int8"),
        _field("assignor_name", str | None, "string"),
    )


def _streams_group_topology_description_update_0() -> tuple[Any, Any]:
    like, response = _of_kio("unregister_broker", 0)
    request = _struct(
        like,
        "StreamsGroupTopologyDescriptionUpdateRequest",
        _field("group_id", str, "string"),
        _field("member_id", str, "string"),
        _field("topology_epoch", i32, "int32"),
        _nested("topology_description", _topology_description(like)),
    )
    request.__api_key__ = 93
    return request, response


def _with_plain_times(api: str, version: int) -> tuple[Any, Any]:
    """kio reads these times as dates, which fails for the -1 in Kafka's error responses."""
    request, response = _of_kio(api, version)
    names = ("issue_timestamp", "expiry_timestamp", "max_timestamp")
    return request, _changed(response, **{name: _field(name, i64, "int64") for name in names})


_NEWER = {
    ("api_versions", 5): _api_versions_5(),
    ("txn_offset_commit", 6): _txn_offset_commit_6(),
    ("delete_groups", 3): _delete_groups_3(),
    ("streams_group_heartbeat", 1): _streams_group_heartbeat_1(),
    ("streams_group_describe", 1): _streams_group_describe_1(),
    (API_NAMES[93], 0): _streams_group_topology_description_update_0(),
    ("unregister_controller", 0): _unregister_controller_0(),
} | {
    (f"{verb}_delegation_token", version): _with_plain_times(f"{verb}_delegation_token", version)
    for verb, versions in {"create": (1, 2, 3), "renew": (1, 2), "expire": (1, 2)}.items()
    for version in versions
}
