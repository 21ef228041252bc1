"""Those settings of Debezium and of its usual transforms that shape records."""

from __future__ import annotations

import re
from dataclasses import dataclass

from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import KafkaConnectConfig, comma_separated
from pabal._rows.avro import escaped

# The fields of an envelope's `source`, with their types. Each database has some of them.
SOURCE_FIELDS = {
    **dict.fromkeys(("version", "connector", "name", "snapshot", "db", "sequence"), "string"),
    **dict.fromkeys(("schema", "table", "gtid", "file", "query"), "string"),
    **dict.fromkeys(("ts_ms", "ts_us", "ts_ns", "txId", "lsn", "xmin"), "int64"),
    "server_id": "int64",
    "pos": "int64",
    "row": "int32",
    "thread": "int64",
}
ENVELOPE_FIELDS = {"op": "string", "ts_ms": "int64", "ts_us": "int64", "ts_ns": "int64"}
UNWRAPS = ("ExtractNewRecordState", "UnwrapFromEnvelope")
# The transforms that the encoder applies once for each table, which is faster than for each record.
BUILT_IN = (*UNWRAPS, "ExtractField$Key", "RegexRouter", "ByLogicalTableRouter")
_ADJUSTMENTS = ("none", "avro", "avro_unicode")
# For each delete.tombstone.handling.mode: what a delete becomes, and whether its tombstone stays.
_DELETE_MODES = {
    "tombstone": ("none", False),
    "drop": ("drop", False),
    "rewrite": ("rewrite", False),
    "rewrite-with-tombstone": ("rewrite", True),
    "delete-to-tombstone": ("none", False),
}


@dataclass(frozen=True)
class AddedField:
    """A field of the envelope that ExtractNewRecordState copies into the row or a header."""

    name: str
    field: str
    in_source: bool


class Unwrap:
    """The settings of the transform ExtractNewRecordState, which start with ``prefix``."""

    def __init__(self, config: KafkaConnectConfig, prefix: str) -> None:
        mode = f"{prefix}delete.tombstone.handling.mode"
        old_mode, old_flag = f"{prefix}delete.handling.mode", f"{prefix}drop.tombstones"
        self.deletes = config.take_choice(old_mode, "drop", "rewrite", "none")
        self.keeps_tombstones = not config.take_flag(old_flag, True)
        if mode in config.values or not config.values.keys() & {old_mode, old_flag}:
            choice = config.take_choice(mode, *_DELETE_MODES)
            self.deletes, self.keeps_tombstones = _DELETE_MODES[choice]
        self.fields = _added_fields(config, f"{prefix}add.fields")
        self.headers = _added_fields(config, f"{prefix}add.headers")
        if config.take_flag(f"{prefix}operation.header", False):
            self.headers.append(AddedField("__debezium-operation", "op", False))
        config.take_choice(f"{prefix}replace.null.with.default", "false")


class Options:
    """The settings that `DebeziumEncoder` follows. Those that it does not take stay untaken."""

    def __init__(self, config: KafkaConnectConfig) -> None:
        choice = config.take_choice
        self.decimals = choice("decimal.handling.mode", "precise", "double", "string")
        self.times = choice(
            "time.precision.mode", "adaptive", "adaptive_time_microseconds", "connect"
        )
        self.binaries = choice("binary.handling.mode", "bytes", "base64", "base64-url-safe", "hex")
        self.intervals = choice("interval.handling.mode", "numeric", "string")
        self.unsigned_bigints = choice("bigint.unsigned.handling.mode", "long", "precise")
        self._field_names = choice("field.name.adjustment.mode", *_ADJUSTMENTS)
        self._schema_names = choice("schema.name.adjustment.mode", *_ADJUSTMENTS)
        self.tombstones = config.take_flag("tombstones.on.delete", True)
        self.delimiter = config.take("topic.delimiter", ".")
        self.placeholder = config.take(
            "unavailable.value.placeholder", "__debezium_unavailable_value"
        )
        self.skipped = set(config.take_list("skipped.operations"))
        if self.skipped - set("cudt"):
            raise ConfigError("skipped.operations may list c, u, d and t; truncates are never sent")
        self.key_schemas = config.take_flag("key.converter.schemas.enable", False)
        self.value_schemas = config.take_flag("value.converter.schemas.enable", False)
        self.struct_keys = config.take("key.converter", "").endswith("StringConverter")
        self.key_columns = [
            (pattern("message.key.columns", table, re.IGNORECASE), comma_separated(columns))
            for entry in config.take("message.key.columns", "").split(";")
            for table, _, columns in [entry.strip().rpartition(":")]
        ]
        self.unwrap: Unwrap | None = None
        self.key_field: str | None = None
        # A pattern of topics, its replacement, and the field of the key that keeps the old topic.
        self.routes: list[tuple[re.Pattern[str], str, str | None]] = []
        for alias in config.take_list("transforms"):
            self._take_transform(config, f"transforms.{alias}.")

    def field_name(self, column: str) -> str:
        """Return the name of a column in records."""
        return _adjusted(column, self._field_names, "")

    def schema_name(self, topic: str) -> str:
        """Return what the names of a table's schemas start with."""
        return _adjusted(topic, self._schema_names, ".")

    def _take_transform(self, config: KafkaConnectConfig, prefix: str) -> None:
        class_name = config.require(f"{prefix}type").strip()
        match class_name.rpartition(".")[2]:
            case kind if kind in UNWRAPS:
                self.unwrap = Unwrap(config, prefix)
            case "ExtractField$Key":
                self.key_field = config.require(f"{prefix}field")
            case "RegexRouter":
                self.routes.append((*take_route(config, prefix), None))
            case "ByLogicalTableRouter":
                field = config.take(f"{prefix}key.field.name", "__dbz__physicalTableIdentifier")
                is_unique = config.take_flag(f"{prefix}key.enforce.uniqueness", True)
                route = take_route(config, f"{prefix}topic.")
                self.routes.append((*route, field if is_unique else None))
            case _:
                raise ConfigError(
                    f"{prefix}type={class_name} is not supported: use ExtractNewRecordState, "
                    "ExtractField$Key, RegexRouter, ByLogicalTableRouter or EventRouter"
                )


def _adjusted(name: str, mode: str, also_legal: str) -> str:
    if mode == "avro_unicode":
        return re.sub(rf"^[^A-Za-z]|[^A-Za-z0-9{also_legal}]", escaped, name)
    if mode == "avro":
        return re.sub(rf"^(?=[0-9])|[^A-Za-z0-9_{also_legal}]", "_", name)
    return name


def take_route(config: KafkaConnectConfig, prefix: str) -> tuple[re.Pattern[str], str]:
    """Take the pattern and the replacement of a transform that renames topics."""
    regex = pattern(f"{prefix}regex", config.require(f"{prefix}regex"))
    replacement = re.sub(
        r"\$(\d)|\$\{(\w+)\}|\\(.)",
        lambda match: match[3] or rf"\g<{match[1] or match[2]}>",
        config.require(f"{prefix}replacement"),
    )
    try:
        regex.sub(replacement, "")
    except (re.error, IndexError) as error:
        raise ConfigError(f"{prefix}replacement is invalid: {error}") from None
    return regex, replacement


def pattern(setting: str, text: str, flags: int = 0) -> re.Pattern[str]:
    """Compile a regular expression of Java."""
    try:
        return re.compile(re.sub(r"\(\?<(?=\w)", "(?P<", text), flags)
    except re.error as error:
        raise ConfigError(f"{setting} is not a valid regular expression: {error}") from None


def _added_fields(config: KafkaConnectConfig, setting: str) -> list[AddedField]:
    prefix = config.take(f"{setting}.prefix", "__")
    fields = []
    for entry in config.take_list(setting):
        path, _, name = entry.partition(":")
        field = path.removeprefix("source.")
        in_source = path not in ENVELOPE_FIELDS
        if in_source and field not in SOURCE_FIELDS:
            raise ConfigError(f"{setting} cannot add {path}: use op, ts_ms or a field of source")
        fields.append(AddedField(prefix + (name or path.replace(".", "_")), field, in_source))
    return fields
