"""Resolves what JSON Schemas and Protobuf files import, for serializers and the registry.

Schemas come from other people, so an import never opens a URL or a file that a schema names.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import urljoin

from pabal._base.libraries import library

__all__ = [
    "add_protobuf_file",
    "is_well_known",
    "json_dialect",
    "json_resources",
    "protobuf_pool",
    "well_known_files",
]

# The folders of the Protobuf files that clients import without registering them, each with its
# Python package and the distribution of that.
_WELL_KNOWN = {
    "google/protobuf": ("google.protobuf", "protobuf"),
    "google/type": ("google.type", "googleapis-common-protos"),
    "confluent": ("confluent_kafka.schema_registry.confluent", "'confluent-kafka[protobuf]'"),
}
_WELL_KNOWN_FILE = re.compile(rf"({'|'.join(_WELL_KNOWN)})/((?:types?/)?[a-z_]+)\.proto")


def json_dialect(draft: Any) -> Any:
    """Return the ``referencing.Specification`` that belongs to a validator class."""
    dialects = library("referencing.jsonschema", "jsonschema")
    return dialects.specification_with(draft.ID_OF(draft.META_SCHEMA))


def json_resources(schema: Any, references: Mapping[str, Any], draft: Any) -> tuple[Any, Any]:
    """Return a schema as a ``referencing.Resource``, and a ``Registry`` of what it may refer to.

    ``draft`` is the validator class for schemas that do not name their own.
    """
    default = json_dialect(draft)
    root = default.create_resource(schema)
    named = {name: default.detect(one).create_resource(one) for name, one in references.items()}
    # A name is the text of a $ref, which is relative to the id of the schema that contains it.
    bases = {resource.id() or "" for resource in (root, *named.values())}
    relative = {urljoin(base, name): named[name] for base in sorted(bases) for name in named}
    drafts = library("jsonschema_specifications", "jsonschema").REGISTRY
    return root, drafts.with_resources({**relative, **named}.items())


def is_well_known(name: str) -> bool:
    """Return whether a Protobuf file can be imported without a reference.

    Examples
    --------
    >>> is_well_known("google/protobuf/timestamp.proto"), is_well_known("shop/order.proto")
    (True, False)
    """
    return _WELL_KNOWN_FILE.fullmatch(name) is not None


def well_known_files(name: str) -> dict[str, Any]:
    """Return the ``FileDescriptorProto`` of a well-known file by name, after those it imports."""
    if not (found := _WELL_KNOWN_FILE.fullmatch(name)):
        return {}
    folder, stem = found[1], found[2].replace("/", ".")
    package, distribution = _WELL_KNOWN[folder]
    library(package, distribution)
    try:
        data = library(f"{package}.{stem}_pb2", distribution).DESCRIPTOR.serialized_pb
    except ImportError:
        return {}
    descriptors = library("google.protobuf.descriptor_pb2", "protobuf")
    file = descriptors.FileDescriptorProto.FromString(data)
    file.name = name
    files: dict[str, Any] = {}
    for imported in file.dependency:
        files |= well_known_files(imported)
    return files | {name: file}


def add_protobuf_file(files: dict[str, Any], name: str, file: Any) -> None:
    """Add a ``FileDescriptorProto`` to ``files``, after the well-known files that it imports."""
    for imported in file.dependency:
        for known, content in well_known_files(imported).items():
            files.setdefault(known, content)
    file.name = name
    files.setdefault(name, file)


def protobuf_pool(files: Mapping[str, Any]) -> Any:
    """Return a new ``DescriptorPool`` of these files; raises TypeError if one is invalid."""
    pool = library("google.protobuf.descriptor_pool", "protobuf").DescriptorPool()
    for file in files.values():
        pool.AddSerializedFile(file.SerializeToString())
    return pool
