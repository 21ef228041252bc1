"""A connector with its name and options, made from an object or from a configuration."""

from __future__ import annotations

import copy
import dataclasses
import re
import unicodedata
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, cast

from pabal._base.arguments import TopicHandle
from pabal._protocol.properties import property_text
from pabal.connect._api import ConfigError, Connector, Context, Sink, Source
from pabal.connect._config import catalog, fields
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._config.kafka_transforms import KafkaTransforms, from_table
from pabal.connect._config.options import MAX_TASKS, Options, take_options
from pabal.connect._config.permissions import Permissions
from pabal.connect._config.secrets import HIDDEN, ScrubbingLogger, Secrets, has_reference
from pabal.connect._sources.rows import topic_name
from pabal.connect._tasks.calls import Caller

_LONGEST_SETTING = 50_000
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,199}")


@dataclass(frozen=True, repr=False)
class Definition:
    """Everything that a worker needs to run a connector."""

    name: str
    connector: Connector  # Never opened: tasks use copies.
    options: Options
    properties: dict[str, Any]  # What is stored and shown: JSON without secrets.
    opaque: list[str]  # The objects that `properties` can only hint at.
    secrets: Secrets
    config: Mapping[str, Any]  # As it was given, with its secrets.

    @property
    def dead_letter_topic(self) -> str | None:
        """The topic of rejected records, if there is one."""
        topic = self.options.dead_letters
        return topic_name(f"connect-{self.name}-dead-letters") if topic is True else topic or None

    def defines(self, method: str) -> bool:
        """Return whether the connector's class overrides an optional method."""
        base = Sink if isinstance(self.connector, Sink) else Source
        return getattr(type(self.connector), method) is not getattr(base, method)

    def instance(self, **context: Any) -> Any:
        """Return a new copy of the connector, with these fields of its `Context`."""
        made = _copy(self.connector)
        context.setdefault("log", ScrubbingLogger(self.name, self.secrets.scrub))
        # The dataclass may be frozen.
        vars(made)["context"] = Context(self.name, topics=self.options.topics, **context)
        return made

    def check(self) -> list[str]:
        """Return what the connector says that it would do."""
        warnings: list[str] = []
        with _explained(self.name, self.secrets), Caller() as call:
            lines = list(call(self.instance(_warn=warnings.append).check()))
        lines += (f"warning: {warning}" for warning in dict.fromkeys(warnings))
        return list(map(self.secrets.scrub, lines))

    def release(self, **context: Any) -> None:
        """Let a source remove what it keeps in the other system."""
        with _explained(self.name, self.secrets), Caller() as call:
            call(self.instance(**context).release())

    def for_one_run(self) -> Definition:
        """Return the definition for ``--once``, after which no input can be completed."""
        adapt = getattr(self.connector, "_for_one_run", None)
        return dataclasses.replace(self, connector=adapt()) if adapt else self

    def check_files(self, permissions: Permissions, stored: Connector | None = None) -> None:
        """Raise a `ConfigError` if the connector would use a file that is not allowed."""
        with _explained(self.name, self.secrets):
            permissions.check_files(self.connector, stored)

    def check_shareable(self, *, is_stored: bool = False) -> None:
        """Raise a `ConfigError` unless other workers can run the connector from `properties`."""
        if not is_stored and (hidden := _hidden(self.properties)):
            reason = (
                f"{hidden} holds a secret, which is never stored in a topic; "
                "write ${env:NAME} or ${file:PATH} in its place"
            )
        elif self.connector.is_local():
            reason = "it uses local files, which other workers lack; run it without a group"
        elif self.opaque:
            reason = (
                f"other workers cannot import {self.opaque[0]}; use plain values, and dataclasses "
                "and functions at the top level of a module"
            )
        else:
            return
        raise ConfigError(f"connector {self.name} cannot run in a group: {reason}")

    def check_unchanged(self, rebuilt: Definition) -> None:
        """Refuse a setting that differs in the definition that workers make of `properties`."""
        kind = type(self.connector)
        for name in () if kind.__module__.startswith("pabal.") else fields.settings_of(kind):
            given, copy = getattr(self.connector, name), getattr(rebuilt.connector, name)
            if name in self.config and isinstance(given, dict | list) and given != copy:
                raise ConfigError(
                    f"other workers would get the setting {name} changed, because it is stored as "
                    "JSON; annotate the types that it holds, such as dict[int, str]"
                )


def checked_name(name: object, what: str) -> str:
    """Return the name of a group, which becomes part of topic names as it is."""
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        raise ConfigError(
            f"invalid {what} name {name!r}: use 1 to 200 letters, digits, '.', '_' and '-'"
        )
    return name


def _check_connector_name(name: object) -> None:
    if not (isinstance(name, str) and 0 < len(name) <= 200 and name == name.strip()) or any(
        unicodedata.category(character) in ("Cc", "Cs") for character in name
    ):
        raise ConfigError(
            f"invalid connector name {name!r}: use 1 to 200 characters, without control "
            "characters, and without spaces at the ends"
        )
    if name.endswith("/claims"):
        raise ConfigError(f"the connector name {name} is reserved: do not end it with /claims")


def define(
    name: str,
    given: Connector | Mapping[str, Any],
    options: Mapping[str, Any],
    secrets: Secrets,
) -> Definition:
    """Check a connector or a configuration, and resolve its references. Nothing connects."""
    _check_connector_name(name)
    with _explained(name, secrets):
        if isinstance(given, Mapping):
            definition = _from_config(name, {**given, **options}, secrets)
        elif isinstance(given, Source | Sink):
            definition = _from_object(name, given, options, secrets)
        else:
            raise ConfigError(
                f"expected an instance of Source or Sink, or a mapping, not {type(given).__name__}"
            )
        _check_options(definition)
        return definition


def configured(config: Mapping[str, Any]) -> Connector:
    """Return the connector of a configuration in pabal's names or in Kafka Connect's.

    Examples
    --------
    >>> configured({"class": "sqlite", "path": "shop.db", "tables": "orders"}).tables
    ['orders']
    """
    name, secrets = config.get("name", "connector"), Secrets()
    with _explained(name, secrets):
        return _from_config(name, config, secrets).connector


def _from_object(
    name: str, connector: Connector, options: Mapping[str, Any], secrets: Secrets
) -> Definition:
    kind, settings = type(connector), fields.given_settings(connector)
    opaque = [] if _is_dataclass(kind) or not vars(connector) else [f"the {kind.__name__} object"]
    config = {"class": catalog.name_of(kind) or kind, **settings, **options}
    properties = _properties(kind, config, secrets, opaque)
    resolved = {
        setting: fields.converted(kind, setting, secrets.resolve(value))
        for setting, value in settings.items()
        if has_reference(value) or isinstance(value, TopicHandle)
    }
    checked = _options(secrets.resolve(options))
    connector = _with_schemas(_copy(connector, **resolved), checked)
    config["class"] = properties["class"]
    return Definition(name, connector, checked, properties, opaque, secrets, config)


def _from_config(name: str, config: Mapping[str, Any], secrets: Secrets) -> Definition:
    if hidden := _hidden(config):
        raise ConfigError(f"{hidden} contains {HIDDEN} instead of a secret: give the secret again")
    class_name = config.get("class", config.get("connector.class"))
    if not isinstance(class_name, str):
        raise ConfigError('the setting class is missing; "pabal connect plugins" lists the classes')
    is_sink = not config.keys().isdisjoint(("topics", "topics_pattern", "topics.regex"))
    kind = catalog.find(class_name, is_sink=is_sink)
    opaque: list[str] = []
    properties = _properties(kind, config, secrets, opaque)
    settings = dict(secrets.resolve(config))
    if catalog.is_java(class_name):
        kind, settings = _translate(kind, settings)
        secrets.conceal(settings, fields.secret_names(kind))
    elif "connector.class" in settings:
        # One of pabal's classes in Kafka Connect's format: only the names with dots are Kafka's.
        dotted = [key for key in settings if "." in key]
        if any(key.startswith("transforms.") for key in dotted):
            dotted.append("transforms")
        java = _java_config({key: settings.pop(key, None) for key in dotted})
        defaults = take_options(java, is_sink=is_sink)
        _add_transforms(java, defaults)
        if "errors.tolerance" not in config:
            del defaults["dead_letters"]
        settings = {**defaults, **settings}
        java.refuse_the_rest()
    settings.pop("class", None)
    settings.pop("name", None)
    names = [key for key in fields.settings_of(Options) if key not in fields.settings_of(kind)]
    options = _options({key: settings.pop(key) for key in names if key in settings})
    if "tasks.max" in config:  # An upper limit, unlike tasks.
        limit = getattr(kind, "max_tasks", None) or MAX_TASKS
        options = dataclasses.replace(options, tasks=min(options.tasks, limit))
    connector = fields.build(kind, settings, names)
    if not catalog.is_java(class_name):
        connector = _with_schemas(connector, options)
    return Definition(name, connector, options, properties, opaque, secrets, config)


def _with_schemas(connector: Connector, options: Options) -> Connector:
    """A converter needs Debezium's schemas: without them, a decimal is only a text in base64."""
    given = getattr(connector, "debezium", None)
    if given is None or getattr(connector, "format", None) != "debezium":
        return connector
    sides = [side for side, converter in options.converters.items() if converter != "json"]
    wanted = {f"{side}.converter.schemas.enable": "true" for side in sides}
    return _copy(connector, debezium={**wanted, **given})


def _properties(
    kind: type, config: Mapping[str, Any], secrets: Secrets, opaque: list[str]
) -> dict[str, Any]:
    values = fields.as_json(config, opaque)
    for name, value in values.items():
        if len(str(value)) > _LONGEST_SETTING:
            values[name] = f"<{name} of more than {_LONGEST_SETTING} characters>"
            opaque.append(values[name])
    return secrets.conceal(values, fields.secret_names(kind))


def _java_config(values: Mapping[str, object]) -> KafkaConnectConfig:
    return KafkaConnectConfig(
        {key: property_text(key, value) for key, value in values.items() if value is not None}
    )


def _translate(
    kind: type[Connector], values: Mapping[str, object]
) -> tuple[type[Connector], dict[str, Any]]:
    config, is_sink = _java_config(values), issubclass(kind, Sink)
    settings = {**take_options(config, is_sink=is_sink), **kind.from_kafka_connect(config)}
    _add_transforms(config, settings)
    config.refuse_the_rest()
    if "class" in settings:
        kind = catalog.find(str(settings["class"]), is_sink=is_sink)
    return kind, settings


def _add_transforms(config: KafkaConnectConfig, settings: dict[str, Any]) -> None:
    if aliases := config.untaken_transforms():
        settings["transforms"] = [*settings.get("transforms", ()), KafkaTransforms(config, aliases)]


def _options(given: Mapping[str, Any]) -> Options:
    if isinstance(listed := given.get("transforms"), list | tuple):
        transforms = [from_table(one) if isinstance(one, Mapping) else one for one in listed]
        given = {**given, "transforms": transforms}
    return fields.build(Options, given)


def _check_options(definition: Definition) -> None:
    connector, options = definition.connector, definition.options
    kind = type(connector).__name__
    if not isinstance(connector, Sink):
        if options.topics or options.topics_pattern or options.tasks != 1:
            raise ConfigError(f"{kind} is a source: topics, topics_pattern and tasks are for sinks")
        return
    if bool(options.topics) == bool(options.topics_pattern):
        raise ConfigError("a sink needs either topics or topics_pattern")
    if not (definition.defines("write") or definition.defines("write_arrow")):
        raise ConfigError(f"{kind} must define write or write_arrow")
    if options.tasks > (connector.max_tasks or MAX_TASKS):
        raise ConfigError(f"tasks is {options.tasks}, but {kind} allows {connector.max_tasks}")
    if connector.batch_records < 1 or connector.batch_bytes < 1:
        raise ConfigError("batch_records and batch_bytes must be 1 or more")
    if definition.dead_letter_topic in options.topics:
        raise ConfigError(
            f"a sink cannot read its own dead letters, {definition.dead_letter_topic}"
        )


def _hidden(config: Mapping[str, object]) -> str | None:
    return next((name for name, value in config.items() if HIDDEN in str(value)), None)


def _is_dataclass(kind: type) -> bool:
    """Whether the constructor takes the fields; a subclass may have one of its own."""
    owner = next(base for base in kind.__mro__ if "__init__" in vars(base))
    return "__dataclass_fields__" in vars(owner)


def _copy(connector: Connector, **changes: object) -> Connector:
    if _is_dataclass(type(connector)):
        return cast(Connector, dataclasses.replace(cast(Any, connector), **changes))
    made = copy.copy(connector)
    vars(made).update(changes)
    return made


@contextmanager
def _explained(name: str, secrets: Secrets) -> Iterator[None]:
    """Within this, every error is a `ConfigError` that names the connector and shows no secret."""
    try:
        yield
    except Exception as error:
        message = secrets.describe(error).removeprefix("ValueError: ")
        raise ConfigError(f"connector {name}: {message}") from None
