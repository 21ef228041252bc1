"""The options of a test, from the ini file, the command line and its markers."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePath
from typing import Any

import pytest

from pabal._protocol.like_kafka import checked_like_kafka, like_kafka_of, within
from pabal._testing import pytest_internals
from pabal._testing.releases import release_of
lazy from pabal._base.guesses import hint
lazy from pabal._protocol.properties import property_texts

__all__ = [
    "MARKERS",
    "Options",
    "SearchOptions",
    "check_markers",
    "default_options",
    "marked",
    "options_of",
    "parse_like_kafka",
    "search_options",
    "starts_early",
]

# The arguments of each marker, and what it is for.
MARKERS = {
    "pabal_cluster": (
        ("config", "isolation", "brokers", "port", "fresh", "racks", "like_kafka", "restore"),
        "options of this test's clusters",
    ),
    "pabal_faults": (
        ("rounds", "seed", "fatal", "spare", "disturb", "may_raise"),
        "run the test again and again under faults that a correct application survives",
    ),
    "pabal_topic": (
        ("partitions", "replication_factor", "config", "retention", "compact"),
        "options of pabal_topic",
    ),
    "pabal_secure_cluster": (
        ("tls", "users", "mechanism", "mutual_tls", "acls", "super_users", "listeners"),
        "the pabal.Security of pabal_secure_cluster",
    ),
}
_DIRECTORIES = ("log.dirs", "log.dir", "metadata.log.dir")


@dataclass(frozen=True)
class Options:
    """The options of a test's clusters."""

    brokers: int
    isolation: str
    port: int | tuple[int, ...] | None
    config: tuple[tuple[str, str], ...]
    fresh: bool
    racks: tuple[str, ...] | None = None
    like_kafka: bool | str = False
    restore: object = field(default=None, hash=False)

    def __post_init__(self) -> None:
        ports = self.port if isinstance(self.port, tuple) else (self.port or 0,)
        for name, is_valid, expected in (
            ("brokers", type(self.brokers) is int and self.brokers > 0, "a number above 0"),
            ("isolation", self.isolation in ("thread", "process"), "thread or process"),
            ("port", all(type(one) is int and 0 <= one < 2**16 for one in ports), "0 to 65535"),
            ("fresh", isinstance(self.fresh, bool), "True or False"),
            ("racks", isinstance(self.racks, tuple | None), "a list of names"),
        ):
            if not is_valid:
                raise pytest.UsageError(f"{name} must be {expected}, not {getattr(self, name)!r}")
        try:
            checked_like_kafka(self.like_kafka)
        except (TypeError, ValueError) as error:
            raise pytest.UsageError(str(error)) from None

    @property
    def of_cluster(self) -> Options:
        """What selects a shared cluster: tests for which this is equal use the same one."""
        return replace(self, fresh=False)

    @property
    def is_exclusive(self) -> bool:
        """Whether the cluster has a fixed port or directory."""
        config = dict(self.config)
        has_fixed_listener = re.search(r":0*[1-9]\d*\s*(,|$)", config.get("listeners", ""))
        return bool(self.port or has_fixed_listener or config.keys() & _DIRECTORIES)

    def arguments(self) -> dict[str, Any]:
        """The arguments of `pabal.Cluster`."""
        return {
            "brokers": self.brokers,
            "isolation": self.isolation,
            "port": self.port,
            "racks": self.racks,
            "like_kafka": self.like_kafka,
            "restore": self.restore,
            "config": dict(self.config),
        }


@dataclass(frozen=True)
class SearchOptions:
    """The arguments of ``@pytest.mark.pabal_faults``."""

    rounds: int | None = None
    seed: int = 0
    fatal: bool = False
    spare: Sequence[str] = ()
    disturb: Sequence[str] = ()
    may_raise: Sequence[type[BaseException]] = ()

    def __post_init__(self) -> None:
        def are_names(given: object) -> bool:
            return isinstance(given, list | tuple) and all(
                isinstance(one, str) and one for one in given
            )

        are_errors = isinstance(self.may_raise, list | tuple) and all(
            isinstance(kind, type) and issubclass(kind, BaseException) for kind in self.may_raise
        )
        rounds = 0 if self.rounds is None else self.rounds
        for name, is_valid, expected in (
            ("rounds", type(rounds) is int and rounds >= 0, "a number, 0 or more"),
            ("seed", type(self.seed) is int, "a whole number"),
            ("fatal", isinstance(self.fatal, bool), "True or False"),
            ("spare", are_names(self.spare), "a list of topics and groups"),
            ("disturb", are_names(self.disturb), "a list of topics and groups"),
            ("may_raise", are_errors, "a list of exception classes"),
        ):
            if not is_valid:
                raise pytest.UsageError(
                    f"@pytest.mark.pabal_faults: {name} must be {expected}, "
                    f"not {getattr(self, name)!r}"
                )


def search_options(item: pytest.Item) -> SearchOptions | None:
    """The options of a test's search for faults, where the command line wins; None without one."""
    if not item.get_closest_marker("pabal_faults"):
        return None
    given = {name: item.config.getoption(f"pabal_{name}") for name in ("rounds", "seed")}
    chosen = {name: value for name, value in given.items() if value is not None}
    arguments = marked(item, "pabal_faults") | chosen
    if isinstance(arguments.get("may_raise"), type):
        arguments["may_raise"] = [arguments["may_raise"]]
    return SearchOptions(**arguments)


def default_options(config: pytest.Config) -> Options:
    """The options of the ini file and the command line."""
    properties = {}
    for line in _ini(config, "pabal_config"):
        name, equals, value = line.partition("=")
        if not equals:
            raise pytest.UsageError(f"pabal_config: expected name=value, not {line!r}")
        properties[name.strip()] = value.strip()
    brokers, ports = _numbers(config, "pabal_brokers"), _numbers(config, "pabal_port")
    isolation, fresh = _ini(config, "pabal_isolation"), _ini(config, "pabal_fresh")
    like_kafka = _like_kafka(config)
    try:
        return Options(
            brokers[0] if len(brokers) == 1 else _ini(config, "pabal_brokers"),
            isolation,
            ports[0] if len(ports) == 1 else ports or None,
            tuple(sorted(properties.items())),
            config.getoption("pabal_fresh") or fresh,
            like_kafka=like_kafka,
        )
    except pytest.UsageError as error:
        raise pytest.UsageError(f"pabal_{error}") from None


def _like_kafka(config: pytest.Config) -> bool | str:
    """The release that the command line names, or else the ini file; or whether either says yes."""
    of_file = parse_like_kafka(config)
    given: bool | str = config.getoption("pabal_like_kafka")
    return within(of_file, given) if given else of_file


def parse_like_kafka(config: pytest.Config) -> bool | str:
    """The value of the ini option, which ``config.getini`` returns too from now on."""
    written = _ini(config, "pabal_like_kafka")
    try:
        value = like_kafka_of(str(written))
    except (TypeError, ValueError) as error:
        raise pytest.UsageError(f"pabal_{error}") from None
    # Projects read this option too, and the text "false" would count as true there.
    pytest_internals.set_ini_value(config, "pabal_like_kafka", value)
    return value


def starts_early(config: pytest.Config) -> bool:
    """Whether the cluster starts before the imports. Workers cannot all have a fixed port then."""
    given = vars(config.known_args_namespace)
    has_workers = given.get("numprocesses") or given.get("tx")
    has_port = any(_numbers(config, "pabal_port"))
    return bool(_ini(config, "pabal_env")) or (has_port and not has_workers)


def options_of(item: pytest.Item, defaults: Options) -> Options:
    """The defaults, overridden by the test's markers."""
    given = marked(item, "pabal_cluster")
    if item.get_closest_marker("pabal_faults"):
        given.setdefault("fresh", True)  # Each round begins as the first did.
    if not given:
        return defaults
    try:
        config = {**dict(defaults.config), **property_texts(given.pop("config", None), "config")}
        for name in ("port", "racks"):
            if isinstance(given.get(name), list | range):
                given[name] = tuple(given[name])
        if "like_kafka" in given:
            chosen = release_of(item, [*item.iter_markers("pabal_cluster")])
            given["like_kafka"] = within(defaults.like_kafka, chosen)
        given["restore"] = _rooted(given.get("restore"), item.config.rootpath)
        return replace(defaults, config=tuple(sorted(config.items())), **given)
    except (pytest.UsageError, TypeError, ValueError) as error:
        raise pytest.UsageError(f"@pytest.mark.pabal_cluster: {error}") from None


def _rooted(backup: object, root: PurePath) -> object:
    """The argument ``restore``, with a relative path taken from the project's root."""
    if isinstance(backup, Mapping) and "path" in backup:
        return {**backup, "path": _rooted(backup["path"], root)}
    if isinstance(backup, str | PurePath) and ":/" not in str(backup):
        return root / backup
    return backup


def marked(item: pytest.Item, name: str) -> dict[str, Any]:
    """The arguments of a test's markers of this name. The nearest wins; configs are merged."""
    known, _ = MARKERS[name]
    given: dict[str, Any] = {}
    for marker in reversed([*item.iter_markers(name)]):
        unknown = [one for one in marker.kwargs if one not in known]
        if wrong := [*map(repr, marker.args), *unknown]:
            raise pytest.UsageError(
                f"@pytest.mark.{marker.name} takes {', '.join(f'{one}=' for one in known)}, "
                f"not {', '.join(wrong)}{hint(name, str([*marker.args, *unknown][0]), known)}"
            )
        arguments = dict(marker.kwargs)
        if (config := arguments.pop("config", None)) is not None:
            if not isinstance(config, Mapping):
                raise pytest.UsageError(f"@pytest.mark.{name}: config must be a dict: {config!r}")
            arguments["config"] = {**given.get("config", {}), **config}
        given.update(arguments)
    return given


def check_markers(item: pytest.Item) -> None:
    """Refuse wrong markers, and a test that asks for security but would not get it."""
    for name in MARKERS:
        marked(item, name)
    search_options(item)
    fixtures = getattr(item, "fixturenames", ())
    if (
        item.get_closest_marker("pabal_secure_cluster")
        and "pabal_cluster" in fixtures
        and "pabal_cluster_factory" not in fixtures
    ):
        raise pytest.UsageError(
            "@pytest.mark.pabal_secure_cluster does not apply to pabal_cluster: "
            "add the argument pabal_secure_cluster to the test, or remove the marker"
        )


def _ini(config: pytest.Config, name: str) -> Any:
    try:
        return config.getini(name)
    except (pytest.UsageError, TypeError, ValueError) as error:
        # [tool.pytest] keeps TOML's types, and before pytest 9.2 an option can have only one.
        if typed := re.search(r"expects a string, got \w+: (.*)$", str(error)):
            return typed[1].strip("[]")
        raise pytest.UsageError(f"{name}: {error}") from None


def _numbers(config: pytest.Config, name: str) -> tuple[int, ...]:
    text = _ini(config, name)
    words = text if isinstance(text, list) else text.replace(",", " ").split()
    try:
        return tuple(map(int, words))
    except ValueError:
        raise pytest.UsageError(f"{name} must be a number, not {text!r}") from None
