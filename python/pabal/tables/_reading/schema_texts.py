"""Turns a batch of Avro or Protobuf into JSON objects, without a Python object for each."""

from collections.abc import Iterator, Set
from contextlib import suppress
from copy import copy
from types import SimpleNamespace
from typing import Any, NamedTuple

from pabal._core import AvroJson, ProtobufReader
from pabal._rows.arrow_types import pa, pc
from pabal._rows.avro_defaults import AvroDefaults
from pabal._rows.avro_plan import AvroPlan, Defaults
from pabal._rows.column_types import VARIANT, Type, structure_of
from pabal._rows.protobuf_types import message_reader, message_type
from pabal._rows.registry_formats import Part, frame_in
from pabal.registry._client import RegistryClient, RegistryError
from pabal.registry._schemas.avro_bytes import is_bytes
from pabal.registry._schemas.serializers import indexes_of
from pabal.tables._reading.decoding import RowDecoder


class Texts(NamedTuple):
    """The JSON objects of those rows of a batch that have one type."""

    rows: Any  # A truth value for each row of the batch.
    objects: Any
    type: Type
    failures: dict[int, str]  # By the row in the batch.


class AvroTexts:
    """The schemas that have appeared so far. Each lends its `defaults` to its other versions."""

    def __init__(
        self, part: Part, registry: str | RegistryClient, topic: str, fields: Set[str]
    ) -> None:
        self._part = part
        self._registry = RegistryClient(registry) if isinstance(registry, str) else registry
        self._versions = AvroDefaults(self._registry, f"{topic}-{part}", fields)
        self._seen: set[bytes] = set()
        self._schemas: dict[bytes, Any] = {}  # By the prefix with their id.
        self._plans: dict[bytes, AvroPlan] = {}
        self.defaults: Defaults = {}

    def __deepcopy__(self, memo: object) -> AvroTexts:
        twin = copy(self)  # The registry and the plans cannot be copied, and do not change.
        twin._seen, twin._schemas, twin._plans = {*self._seen}, {**self._schemas}, {**self._plans}
        return twin

    def read(self, data: Any) -> Iterator[Texts]:
        """Yield the objects of each Avro schema. Other formats and unknown ids are left out."""
        prefixes = pc.binary_slice(data, 0, 5)
        if (has_guid := pc.starts_with(prefixes, "\1")).true_count:
            prefixes = pc.if_else(has_guid, pc.binary_slice(data, 0, 17), prefixes)
        present = prefixes.unique().drop_null().to_pylist()
        self._learn(present)
        for prefix in filter(self._plans.__contains__, present):
            rows = pc.equal(prefixes, pa.scalar(prefix, data.type)).fill_null(False)
            plan = self._plans[prefix]
            yield _texts(data, rows, len(prefix), plan.json, plan.type, self._part)

    def _learn(self, prefixes: list[bytes]) -> None:
        for prefix in prefixes:
            if prefix not in self._seen and (frame := frame_in(prefix)) and frame[0]:
                with suppress(RegistryError):  # `RowDecoder` reports it for each record.
                    if self._registry.schema(frame[0]).schema_type == "AVRO":
                        schema = self._versions.schema(frame[0])
                        self._schemas |= {} if is_bytes(schema) else {prefix: schema}
                self._seen.add(prefix)
        if len(self._plans) == len(self._schemas):
            return
        # The highest id is the newest.
        self.defaults = self._versions.of_frame(map(self._schemas.get, sorted(self._schemas)))
        for prefix, parsed in self._schemas.items():
            self._plans[prefix] = AvroPlan(parsed, for_frames=True, added=self.defaults)


def protobuf_texts(data: Any, rows: Any, part: Part, decoder: RowDecoder) -> Iterator[Texts]:
    """Yield the objects of each type of message among ``rows``, up to the first other record.

    It leaves out those that are invalid, and those whose values decide the type of a column.
    """
    while (first := pc.index(rows, True).as_py()) >= 0:
        content = data[first].as_py()
        try:
            message = decoder.deserialize(SimpleNamespace(**{part: content}, headers=()), part)
        except ValueError:
            return
        if not (frame := frame_in(content)) or not hasattr(message, "DESCRIPTOR"):
            return
        prefix = content[: frame[2]] + indexes_of(descriptor := message.DESCRIPTOR)
        kind = message_type(descriptor, lists_entries=True)
        if not content.startswith(prefix) or VARIANT in kind.nested():
            return
        alike = pc.and_kleene(rows, pc.starts_with(data, prefix))
        texts = _texts(data, alike, len(prefix), message_reader(descriptor), kind, part)
        read = pc.replace_with_mask(alike, alike, texts.objects.is_valid())
        yield Texts(read, texts.objects.drop_null(), texts.type, {})
        rows = pc.and_not(rows, alike)


def _texts(
    data: Any, rows: Any, id_bytes: int, reader: AvroJson | ProtobufReader, kind: Type, part: Part
) -> Texts:
    values = data.filter(rows) if rows.false_count else data
    offsets, content, reasons = reader.of_array(values, id_bytes)
    buffers = [None, pa.py_buffer(offsets), pa.py_buffer(content)]
    texts = pa.Array.from_buffers(values.type, len(values), buffers)
    if (is_null := pc.starts_with(texts, "null")).true_count:
        texts = pc.if_else(is_null, None, texts)
    if part == "key" or kind.kind != "structure":
        start, end, joint = pa.array([f'{{"{part}":', "}", ""], texts.type)
        texts = pc.binary_join_element_wise(start, texts, end, joint)
        kind = structure_of({part: kind})
    indexes = pc.indices_nonzero(rows).to_pylist() if reasons else []
    hint = f"; {part}_deserializer= chooses another format"
    return Texts(rows, texts, kind, {indexes[at]: why + hint for at, why in reasons.items()})
