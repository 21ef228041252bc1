"""Findings on the settings of a Kafka, by the verdicts that pabal's server would give them."""

from collections.abc import Iterator

from pabal import _core, config
from pabal._core import KEY_STORE_TYPES, SASL_MECHANISMS
from pabal._health.finding import Finding, Kind, Severity, named
from pabal._health.replacement.survey import Entries, Survey
from pabal._protocol.properties import CONFIG_RESOURCES, list_items

__all__ = ["DRY_RUN", "USE_A_LINK", "of_settings"]

DRY_RUN = "Run pabal-server --dry-run with the node's file, which shows what pabal makes of it."
USE_A_LINK = "copy the topics to a new cluster with pabal link"

_STORE_SETTINGS = ("ssl.keystore.type", "ssl.truststore.type")
_FUTURE_LIMIT = "log.message.timestamp.after.max.ms"  # Kafka 4 has lowered its default.
_ADVICE: dict[Severity, str] = {
    "problem": f"Change this on Kafka first, or {USE_A_LINK}.",
    "warning": "Go on only if you can do without it.",
    "unchecked": f"pabal runs only Kafka's own classes. {DRY_RUN}",
}

_Verdicts = Iterator[tuple[Severity, str]]


def of_settings(survey: Survey) -> Iterator[Finding]:
    """Yield one finding for each obstacle, with all nodes, topics or groups that have it."""
    kafkas = {node: entries for node, entries in survey.nodes.items() if node not in survey.pabal}
    yield from _grouped("broker", {str(node): _of_node(kafkas[node]) for node in sorted(kafkas)})
    topics, groups = survey.topics.items(), survey.groups.items()
    yield from _grouped("topic", {name: _of_entries("topic", own) for name, own in topics})
    yield from _grouped("group", {name: _of_entries("group", own) for name, own in groups})


def _grouped(kind: Kind, verdicts: dict[str, _Verdicts]) -> Iterator[Finding]:
    subjects: dict[tuple[Severity, str], list[str]] = {}
    for name, own in verdicts.items():
        for verdict in dict.fromkeys(own):
            subjects.setdefault(verdict, []).append(name)
    for (severity, reason), names in subjects.items():
        noun = ("Node" if kind == "broker" else kind.title()) + ("s" if len(names) > 1 else "")
        listed = ", ".join(names) if severity == "problem" else named(names)
        text = f"{noun} {listed}: {reason.rstrip('.')}."
        name = names[0] if len(names) == 1 else ""
        yield Finding(severity, "setting", text, _ADVICE[severity], kind, name)


def _of_node(entries: Entries) -> _Verdicts:
    values = {name: entry.value or "" for name, entry in entries.items()}
    if values.get("zookeeper.metadata.migration.enable") == "true":
        yield "problem", "the migration from ZooKeeper is not finished"
    if values.get("log.cleaner.enable") == "false" or values.get("log.cleaner.threads") == "0":
        yield "warning", "the cleaner is off, but pabal applies retention to compact,delete topics"
    yield from _of_entries("broker", entries)
    yield from _of_mechanisms(values)
    for name, value in values.items():
        if name.endswith(_STORE_SETTINGS) and value and value.upper() not in KEY_STORE_TYPES:
            yield "problem", f"{name} is {value}, but pabal reads only {named(KEY_STORE_TYPES)}"
    if (limit := entries.get(_FUTURE_LIMIT)) and limit.source == "default":
        ours = str(config.BROKER[_FUTURE_LIMIT].default)
        if limit.value != ours:
            yield (
                "warning",
                f"pabal refuses timestamps over {ours} ms ahead unless {_FUTURE_LIMIT} is set",
            )
    in_file = {
        name: value
        for name, value, source in _given(entries)
        if source == "file" and value is not None and not _core.review_file_setting(name, value)[0]
    }
    if "super.users" in entries:  # Kafka hides the value.
        in_file.setdefault("super.users", "User:hidden")
    try:
        _core.check_broker_settings(in_file)
    except ValueError as error:
        yield "problem", str(error)


def _given(entries: Entries) -> Iterator[tuple[str, str | None, str]]:
    """Yields each name, value and source, also where another value overrides it."""
    for name, entry in entries.items():
        for synonym in entry.synonyms or [(name, entry.value, entry.source)]:
            if synonym[0] == name and synonym[2] != "default":
                yield synonym


def _of_entries(kind: str, entries: Entries) -> _Verdicts:
    for name, value, source in _given(entries):
        if value is None and name.endswith(".class"):
            yield "unchecked", f"Kafka hides the value of {name}"
        elif name.startswith("config.providers") and source == "file":
            continue  # pabal-server resolves them before it reviews the other settings.
        elif value is not None or not _is_read(name):
            if source == "file":
                is_refused, reason = _core.review_file_setting(name, value or "")
            else:
                resource = CONFIG_RESOURCES[kind]
                is_refused, reason = _core.review_stored_setting(resource, name, value or "")
            if reason:
                yield "problem" if is_refused else "warning", reason


def _is_read(name: str) -> bool:
    """Whether pabal reads a setting whose value Kafka hides, as a secret or as unknown to it."""
    known = config.BROKER.keys() | config.GROUP.keys()
    return name in known or name.startswith(("listener.name.", "pabal."))


def _of_mechanisms(values: dict[str, str]) -> _Verdicts:
    """Kafka can offer mechanisms of other vendors, such as AWS_MSK_IAM."""
    listeners = {url.partition(":")[0].upper() for url in list_items(values.get("listeners", ""))}
    for item in list_items(values.get("listener.security.protocol.map", "").upper()):
        listener, _, protocol = item.partition(":")
        if listener not in listeners or not protocol.startswith("SASL"):
            continue
        own = values.get(f"listener.name.{listener.lower()}.sasl.enabled.mechanisms")
        for mechanism in list_items(own or values.get("sasl.enabled.mechanisms", "")):
            if mechanism not in SASL_MECHANISMS:
                yield "problem", f"listener {listener} offers {mechanism}, which pabal lacks"
