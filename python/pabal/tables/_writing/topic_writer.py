"""The work of `pabal.Topic.write`: it turns data into records, checks them, and sends them."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import date
from functools import partial
from typing import Any

from pabal._base.arguments import flag
from pabal._client import requests
from pabal._client.producing.producer import Headers
from pabal._client.read_only import check_may_change
from pabal._client.requests import Client
from pabal._client.serializing.serializers import Format, Serializer
from pabal._keys.look import hasty_look
from pabal._protocol.partitions import TopicDescription
from pabal.tables._options import FileOptions
from pabal.tables._reading.scan import Scan
from pabal.tables._topic_config import TopicConfig
from pabal.tables._writing import write_checks, writing
from pabal.tables._writing.chunks import Key, Recipe
from pabal.tables._writing.copied_places import CopiedPlaces
from pabal.tables._writing.key_check import KeyCheck
from pabal.tables._writing.record_times import TimeCheck
from pabal.tables._writing.sending import Sender
from pabal.tables._writing.topic_schemas import Registry, TopicSchemas


@dataclass(frozen=True)
class TopicWriter:
    """Writes to one topic. ``login`` adds the arguments of a client to some settings."""

    topic: str
    admin: Callable[[], Client]
    login: Callable[[Mapping[str, object]], dict[str, Any]]
    registry: Registry | None

    def write(
        self,
        data: object,
        *,
        key: Key,
        keys: Iterable[object] | None,
        time: str | date | None,
        check_times: bool,
        partition: int | None,
        headers: Headers | None,
        key_serializer: Serializer | Format | None,
        value_serializer: Serializer | Format | None,
        options: dict[str, Any],
    ) -> Sender:
        """Send the records, and return the closed sender. A `Scan` is a topic that is copied."""
        check_may_change(self.login(options), f"writing to {self.topic}")
        flag(check_times, "check_times")
        # A producer would create a deleted topic again.
        described = requests.topics.describe(self.admin().within(30.0), self.topic)
        if key is None and keys is None:
            keys = writing.labels_of(data)
        has_keys = key is not None or keys is not None
        is_placed = partition is not None or writing.chooses_partitioner(options)
        if options.get("partitioner") == "round_robin":
            options["partitioner"] = writing.round_robin(described)
        of_file = {one: options.pop(one) for one in FileOptions.__annotations__ if one in options}
        settings = writing.lingering(self.login(options), [] if isinstance(data, Scan) else data)

        recipe = self.recipe(key, time, key_serializer, value_serializer)
        recipe.places = CopiedPlaces(None if has_keys or is_placed else described)
        if is_copy := isinstance(data, Scan):
            recipe.places.source, recipe.source_registry = data.source, data.options.get("registry")
            needs_rows = key or recipe.timestamp or key_serializer or value_serializer
            recipe.copies_bytes = not (needs_rows or recipe.source_registry or self.registry)
            data = data.rows() if needs_rows else data.records()
        chunks = writing.chunks_of(data, recipe, of_file, reads_ahead=is_copy)
        is_listed = isinstance(chunks, list)
        if value_serializer is None and self.registry is None:
            chunks = write_checks.checking_format(chunks, described, self.login({}))
        if keys is not None:
            chunks = writing.with_keys(chunks, keys, recipe)
        if has_keys:
            chunks = writing.naming_key(chunks, recipe)
        if isinstance(time, date):
            chunks = writing.with_time(chunks, time)
        chunks = self.key_check(recipe, described, has_keys=has_keys, is_placed=is_placed)(chunks)

        sender = Sender(settings, self.topic, partition, headers)
        if check_times:
            config = TopicConfig(self.admin, self.topic)
            sources = recipe.places.sources if time is None else ()
            check = TimeCheck(self.topic, config, sender.now(), "check_times=False", sources)
            chunks = write_checks.checking_times(chunks, recipe, check)
        sender.send_all(chunks, reads_all=is_listed)
        return sender

    def key_bytes(self, key: object, key_serializer: Serializer | Format | None) -> bytes | None:
        """Return the bytes that `write` gives a key, without reading the topic."""
        chosen = ["value"] if key_serializer is None else ["key", "value"]
        schemas = TopicSchemas(self.topic, self.registry, chosen)
        return Recipe(self.topic, key_serializer=key_serializer, schemas=schemas).encode_key(key)

    def key_check(
        self, recipe: Recipe, described: TopicDescription, *, has_keys: bool, is_placed: bool
    ) -> KeyCheck:
        """Return what compares the keys of a call with those of the topic."""
        look = partial(hasty_look, self.admin(), self.login({}), described)
        return KeyCheck(recipe, described, look, has_keys, is_placed)

    def recipe(
        self,
        key: Key,
        time: str | date | None,
        key_serializer: Serializer | Format | None,
        value_serializer: Serializer | Format | None,
    ) -> Recipe:
        """Return how rows become records, by these arguments and the registry's schemas."""
        serializers = {"key": key_serializer, "value": value_serializer}
        chosen = [part for part in serializers if serializers[part] is not None]
        schemas = TopicSchemas(self.topic, self.registry, chosen, self.login({}))
        time_field = None if isinstance(time, date) else time
        return Recipe(self.topic, key, time_field, key_serializer, value_serializer, schemas)
