"""The one rule for the fields that an Avro record lacks, in filters, rows and frames."""

from collections.abc import Iterable, Set
from contextlib import suppress
from functools import cached_property
from typing import Any
from uuid import UUID

from pabal._rows.avro_plan import AvroPlan, Default, Defaults
from pabal._rows.avro_reading import AvroReader
from pabal.registry._client import RegistryClient, RegistryError


class AvroDefaults:
    """A field that a reader asks for by its name has the default of a subject's latest schema."""

    def __init__(self, registry: RegistryClient, subject: str, names: Set[str]) -> None:
        self._registry = registry
        self._subject = subject
        self._names = names
        self._plans: dict[int | UUID, AvroPlan] = {}

    def schema(self, schema_id: int | UUID) -> Any:
        """Return an Avro schema as fastavro has parsed it."""
        return self._reader.reading_of(schema_id).schema

    def plan(self, schema_id: int | UUID) -> AvroPlan:
        """Return how rows and filters read the records of a schema."""
        if schema_id not in self._plans:
            added = self._with_latest({}, for_frames=False)
            self._plans[schema_id] = AvroPlan(self.schema(schema_id), added=added)
        return self._plans[schema_id]

    def of_frame(self, schemas: Iterable[Any]) -> Defaults:
        """Return the defaults for a frame with records of these schemas, given oldest first."""
        found: dict[str, dict[str, Default]] = {}
        for schema in schemas:
            for record, defaults in AvroPlan(schema, for_frames=True).defaults().items():
                found.setdefault(record, {}).update(defaults)
        return self._with_latest(found, for_frames=True)

    def _with_latest(self, found: dict[str, dict[str, Default]], *, for_frames: bool) -> Defaults:
        if (found or self._names) and self._latest:
            for record, latest in AvroPlan(self._latest, for_frames=for_frames).defaults().items():
                known = found.setdefault(record, {})
                asked = known.keys() | self._names
                known |= {name: default for name, default in latest.items() if name in asked}
        return found

    @cached_property
    def _latest(self) -> Any:
        with suppress(RegistryError):  # The user may have the right to look up ids only.
            if reading := self._reader.latest(self._subject):
                return reading.schema
        return None

    @cached_property
    def _reader(self) -> AvroReader:
        return AvroReader(registry=self._registry, subject=self._subject)  # It needs fastavro.
