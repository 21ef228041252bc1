"""The files and the code that a connector may use if it comes from REST or from a group's topic."""

import importlib.util
import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from pabal.connect._api import ConfigError, Connector
from pabal.connect._config import catalog, fields

# Drivers for `TableSource` that only talk to a server.
_DRIVERS = re.compile(
    r"psycopg2?|pg8000|pymysql|MySQLdb|mysql\.connector|mariadb|oracledb|cx_Oracle|pymssql"
    r"|mssql_python|firebird\.driver"
)
# Options with which libraries read or write a file of the client's choice, or import a class.
_LOADING = re.compile(
    r"\b(passfile|sslkeylogfile|\w*local_infile\w*|read_default_file|option_files|plugin_dir"
    r"|[\w.-]+[.-]impl)['\"]?\s*[:=]"
)
_PLACES = ("path", "uri", "warehouse")


@dataclass(frozen=True)
class Permissions:
    """What the owner of a worker allows others."""

    # The owner has set limits, which hold for the group's topic and for stored connectors too.
    is_explicit: bool = False
    data_folders: tuple[Path, ...] = ()
    own_files: tuple[Path, ...] = ()  # The worker's configuration, which may have passwords.
    plugin_modules: tuple[str, ...] = ()
    imports_own_modules: bool = False  # Those that are not installed, such as the owner's scripts.

    @classmethod
    def of(
        cls,
        data_folders: Iterable[str | os.PathLike[str]],
        plugin_modules: Iterable[str],
        guards_secrets: bool,
    ) -> Permissions:
        """Return the permissions for the arguments of a worker."""
        if isinstance(data_folders, str | os.PathLike) or isinstance(plugin_modules, str):
            raise TypeError("data_folders and plugin_modules must be lists")
        folders, modules = tuple(Path(one).resolve() for one in data_folders), tuple(plugin_modules)
        if folders or modules or guards_secrets:
            return cls(True, folders, plugin_modules=modules)
        return cls(False, (Path.cwd(),))

    def beside(self, files: Iterable[str]) -> Permissions:
        """Unless the limits are explicit, also allow the folders of the worker's own files."""
        if self.is_explicit:
            return self
        paths = [Path(file).absolute() for file in files]
        folders = (*self.data_folders, *(path.parent.resolve() for path in paths))
        return replace(self, data_folders=folders, own_files=tuple(map(Path.resolve, paths)))

    def check_import(self, name: str) -> None:
        """Raise a `ConfigError` unless ``module:name`` may be used. A refused one is not run."""
        module, _, attribute = name.partition(":")
        if name in catalog.BUILT_IN.values() or name in catalog.plugins().values():
            return
        if self._is_listed(module) or self._is_own(module):
            # A module also offers all that it has imported, such as os.system.
            found: object = importlib.import_module(module)
            for word in attribute.split("."):
                found = getattr(found, word, None)
            origin = getattr(found, "__module__", None) or ""
            if found is None or self._is_listed(origin) or self._is_own(origin):
                return
        raise ConfigError(_not_listed(name))

    def check_files(self, connector: Connector, stored: Connector | None = None) -> None:
        """Raise a `ConfigError` if a connector would use a file that is not allowed.

        It may go on using those of the ``stored`` connector that it replaces.
        """
        kept = list(self._refusals(stored)) if stored and type(stored) is type(connector) else []
        for value, reason in self._refusals(connector):
            if (value, reason) not in kept:
                raise ConfigError(reason)

    def _refusals(self, connector: Connector) -> Iterator[tuple[str, str]]:
        """Yield each value that is not allowed, with the reason."""
        settings = fields.given_settings(connector)
        for setting in settings.items():
            if found := _LOADING.search(unquote(str(dict([setting])))):
                reason = f"{found[1]} is allowed only in the worker's own files or program"
                yield str(setting), reason
        driver = settings.get("driver") if catalog.name_of(type(connector)) else None
        if driver == "sqlite3" and settings.get("dsn") and not settings.get("options"):
            yield from self._path_refusals(settings["dsn"])
        elif driver and not (_DRIVERS.fullmatch(driver) or self._is_listed(driver)):
            yield str([settings.get("dsn"), settings.get("options")]), _not_listed(driver)
        is_local = connector.is_local()
        for name, value in _named_values(settings):
            if is_local and ".." in re.split(r"[/\\]", str(value)):
                yield str(value), f"{name} must not contain the folder .."
            # Iceberg takes a warehouse without a scheme as a folder if its catalog is a database.
            is_place = name in _PLACES and (is_local or _has_sql_catalog(settings))
            if is_place or isinstance(value, os.PathLike):
                yield from self._path_refusals(value, may_be_remote=not is_local or name != "path")

    def _path_refusals(
        self, given: Any, *, may_be_remote: bool = False
    ) -> Iterator[tuple[str, str]]:
        text = os.fspath(given)
        if may_be_remote:
            text = re.sub(r"^(sqlite(\+\w+)?:///|file:(//)?)", "", text)
            if re.match(r"[a-z][a-z0-9+]+://", text):
                return
        # Libraries expand these, each in its own way.
        is_plain = not re.match(r"~|\w\w+:", text) and "?" not in text and "%" not in text
        if not is_plain or not self._is_data(Path(text).resolve()):
            reason = (
                f"{given} is not a plain path in an allowed folder: name its folder in the "
                "worker's data_folders, or with --data-folder"
            )
            yield text, reason

    def _is_data(self, path: Path) -> bool:
        folders = [folder for folder in self.data_folders if path.is_relative_to(folder)]
        if self.is_explicit:
            return bool(folders)
        # Nobody has chosen these folders for data. A service may well run in / or in a home.
        if path in self.own_files or path.suffix == ".py":
            return False
        inside = (path.relative_to(folder) for folder in folders if folder != folder.parent)
        return any(not any(part.startswith(".") for part in one.parts) for one in inside)

    def _is_listed(self, module: str) -> bool:
        return any(f"{module}.".startswith(f"{listed}.") for listed in self.plugin_modules)

    def _is_own(self, module: str) -> bool:
        package = module.partition(".")[0]
        if self.plugin_modules or package in ("", "pabal", *sys.stdlib_module_names):
            return False
        if module not in sys.modules and not self.imports_own_modules:
            return False
        if package == "__main__" or (spec := importlib.util.find_spec(package)) is None:
            return True  # For a missing one, importing gives the better error.
        places = [spec.origin or "", *(spec.submodule_search_locations or ())]
        return not any(re.search(r"(site|dist)-packages", place) for place in places)


def _named_values(settings: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, value in settings.items():
        if isinstance(value, Mapping):
            yield from _named_values(value)
        elif isinstance(value, str | os.PathLike):
            yield name, value


def _has_sql_catalog(settings: Mapping[str, Any]) -> bool:
    properties = settings.get("catalog")
    return isinstance(properties, Mapping) and not str(properties.get("uri")).startswith("http")


def _not_listed(name: str) -> str:
    return (
        f"this worker does not load {name} for others: name the module that defines it in the "
        "worker's plugin_modules, or with --plugin-module"
    )
