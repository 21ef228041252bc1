"""The worker, which runs connectors in threads of this process."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import socket
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Unpack

from pabal import errors
from pabal._base.arguments import TopicName
from pabal._base.duration import Duration
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address, is_private
from pabal._client.client_security import logs_in
from pabal._client.read_only import check_may_change
from pabal._host.ending import Stage, interrupted_by_sigterm, register, unregister
from pabal.connect._api import ConfigError, Connector, Sink
from pabal.connect._config import catalog, fields
from pabal.connect._config.definition import Definition, define
from pabal.connect._config.permissions import Permissions
from pabal.connect._config.secrets import ALL_VARIABLES, variables_of
from pabal.connect._control import Connectors
from pabal.connect._entries import Entry, plan
from pabal.connect._offsets import sink_group
from pabal.connect._status import (
    ConnectorExists,
    ConnectorFailed,
    State,
    TaskStatus,
    UnknownConnector,
)
from pabal.connect._tasks.supervisor import Supervisor
from pabal.connect._tasks.task import Host
lazy from pabal._http.monitoring import monitoring_server
lazy from pabal._http.server import HttpServer
lazy from pabal._http.settings import HttpSettings, of_server
lazy from pabal.connect._config.options import ConnectorOptions
lazy from pabal.connect._rest import Editing, RestInterface


@guiding()
class Worker(Connectors):
    """Runs connectors in the background until it is closed. It has all methods of `Connectors`.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
        ``host:port`` of some brokers of the cluster.
    group : str, optional
        Workers of one group share all its connectors. Without a group, the worker runs only those
        that are created on it.
    data_folders : iterable of path
        The folders whose files the connectors of REST clients may read and write. If you set none
        of ``data_folders``, ``plugin_modules``, ``secret_folders`` and ``secret_variables``, this
        is the working directory, without its hidden files and Python modules.
    plugin_modules : iterable of str
        The modules from which REST clients may load classes and functions, besides the installed
        plugins. By default these are the program's own modules that it has imported. If you set
        any of those four arguments, the limit holds for the group's config topic too.
    secret_variables : str, optional
        As for `Connectors`. Without it, REST clients can refer to no further variable.
    secret_folders, offsets_topic, timeout, **settings
        As for `Connectors`.

    Examples
    --------
    >>> from pabal.connect import Sink
    >>> class Print(Sink):
    ...     def write(self, records):
    ...         print([record.value for record in records])
    >>> producer.send("orders", b"tea").result().offset
    0
    >>> with Worker(cluster.bootstrap_servers) as worker:
    ...     worker.create("print", Print(), topics=["orders"])
    ...     worker.wait_until_caught_up()
    [b'tea']
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        *,
        group: str | None = None,
        data_folders: Iterable[str | os.PathLike[str]] = (),
        plugin_modules: Iterable[str] = (),
        secret_folders: Iterable[str | os.PathLike[str]] = (),
        secret_variables: str | None = None,
        offsets_topic: TopicName | None = None,
        timeout: Duration = 30.0,
        **settings: Any,
    ) -> None:
        if not isinstance(secret_folders, str | os.PathLike):
            secret_folders = list(secret_folders)
        # A limit on secrets would be void if others could read any file, or run any code.
        guards_secrets = bool(secret_folders) or secret_variables not in (None, ALL_VARIABLES)
        self._shares_variables = secret_variables is not None
        self._permissions = Permissions.of(data_folders, plugin_modules, guards_secrets)
        super().__init__(
            bootstrap_servers,
            group=group,
            secret_folders=secret_folders,
            secret_variables=secret_variables,
            offsets_topic=offsets_topic,
            timeout=timeout,
            **settings,
        )
        self._pid = os.getpid()
        self.id = f"{socket.gethostname()}-{self._pid}-{uuid.uuid4().hex[:4]}"
        self._owner = self.id if group is None else None
        self._definitions: dict[str, Definition] = {}  # Only of a worker alone.
        self._vouched: dict[str, object] = {}  # The properties that this worker has stored.
        self._creating = threading.Lock()  # Keeps a definition and its entry together.
        self._servers: list[HttpServer] = []
        self._serves_rest = False
        try:
            check_may_change(self._clients.client_settings, "a worker")
            self._storage.create()
        except BaseException:
            super().close()
            raise
        host = Host(self.id, self._storage, self._define, threading.Event())
        self._supervisor = Supervisor(host, in_group=group is not None)
        register(self, Stage.SERVICES, lambda worker, _: worker.close())

    def create(
        self,
        name: str,
        connector: Connector | Mapping[str, Any],
        **options: Unpack[ConnectorOptions],
    ) -> None:
        """Start a connector, or replace the one of this name and go on from its offsets.

        A connector that was paused or stopped stays so.

        Parameters
        ----------
        name : str
            Offsets are stored under this name.
        connector : Source, Sink or mapping
            A mapping is a table of a TOML file, or the ``config`` of Kafka Connect.
        **options
            See `ConnectorOptions`; a sink needs ``topics``.

        Raises
        ------
        ConfigError
            If a setting is invalid, or the other workers of the group could not run the connector.
        """
        self._store(self._checked(name, connector, options))

    def check(
        self,
        name: str,
        connector: Connector | Mapping[str, Any],
        **options: Unpack[ConnectorOptions],
    ) -> list[str]:
        """Return what a connector would do after `create`, or raise a `ConfigError`."""
        with ThreadPoolExecutor(1) as pool:  # This thread may have a running event loop.
            return pool.submit(self._checked(name, connector, options).check).result()

    def serve(
        self,
        host: str = "127.0.0.1",
        port: int = 0,
        *,
        allowed_hosts: Iterable[str] = (),
        converters: Mapping[str, str] | None = None,
        **settings: Unpack[HttpSettings],
    ) -> str:
        """Serve Kafka Connect's REST interface and ``/metrics``, and return the URL.

        ``data_folders`` and ``plugin_modules`` limit its clients. The
        `pabal.settings.HttpSettings`, such as ``http_token``, demand a login and turn on TLS. A
        login or ``http_open=True`` is needed if ``host`` is not loopback, or if the worker logs in
        to the cluster.

        Clients may use ``allowed_hosts`` as names of this machine; with a login or TLS, any name
        will do unless some are given.
        ``converters`` are the settings ``key.converter*`` and ``value.converter*`` of a Kafka
        Connect worker, for connectors that name no converter.

        Examples
        --------
        >>> with cluster.worker() as worker:
        ...     worker.serve()
        'http://127.0.0.1:...'
        """
        server = HttpServer(
            self._rest(converters or {}).routes(),
            host=host,
            port=port,
            allowed_hosts=allowed_hosts,
            settings=of_server(settings),
            uses_cluster_login=logs_in(self._clients.servers, self._clients.client_settings),
            serves_private_cluster=is_private(self._clients.servers),
        )
        self._servers.append(server)
        self._serves_rest = True
        return server.url

    def serve_metrics(self, host: str = "127.0.0.1", port: int = 0) -> str:
        """Serve only ``/metrics`` and ``/health``, without a login or TLS, and return the URL.

        Examples
        --------
        >>> with cluster.worker() as worker:
        ...     worker.serve_metrics()
        'http://127.0.0.1:...'
        """
        self._servers.append(monitoring_server(self._rest({}).routes(), host, port))
        return self._servers[-1].url

    def run(self) -> None:
        """Wait for Ctrl-C, SIGTERM or `close`.

        Raises
        ------
        ConnectorFailed
            If all tasks have failed, in a worker alone that serves no REST interface.
        """
        with contextlib.suppress(KeyboardInterrupt), interrupted_by_sigterm():
            while self._has_work():
                time.sleep(0.1)

    def close(self) -> None:
        """Let the tasks commit and end, and hand them over to the other workers of the group."""
        if self._closed or self._pid != os.getpid():
            return
        self._closed = True
        unregister(self)
        try:
            for server in self._servers:
                server.close()
            self._supervisor.close()
        finally:
            super().close()

    def _rest(self, converters: Mapping[str, str]) -> RestInterface:
        self._check_open()
        permitted = partial(self._permitted, variables_of(converters))
        editing = Editing(permitted, self._store, self._given_config, self._find_class)
        return RestInterface(self, self.id, editing, converters)

    def _has_work(self) -> bool:
        tasks = list(self._local_reports().values())
        can_get_more = self.group is not None or self._serves_rest
        if tasks and not can_get_more and all(task.state == "FAILED" for task in tasks):
            raise ConnectorFailed(f"all connectors have failed: {tasks[0].error}")
        return not self._closed

    def _checked(
        self, name: str, connector: Connector | Mapping[str, Any], options: Mapping[str, Any]
    ) -> Definition:
        definition = define(name, connector, options, self._new_secrets())
        if self.group is not None:
            definition.check_shareable()
            definition.check_unchanged(define(name, definition.properties, {}, self._new_secrets()))
        return definition

    def _permitted(self, variables: set[str], name: str, config: Mapping[str, Any]) -> Definition:
        """Like `_checked`, for a configuration that comes over REST and may use ``variables``."""
        replaced: Mapping[str, Any] = {}
        if isinstance(name, str):
            with contextlib.suppress(ConfigError, UnknownConnector):
                replaced = self._given_config(name)
        further = variables_of(config) - variables - variables_of(replaced)
        if further and not self._shares_variables:
            raise ConfigError(
                f"this worker does not read the variable {min(further)} for others: name it in the "
                "worker's secret_variables, or with --secret-variables"
            )
        stored, imports = self._kept(name, replaced)

        def check_import(wanted: str) -> None:
            if wanted not in imports:
                self._permissions.check_import(wanted)

        with fields.checking_imports(check_import):
            definition = self._checked(name, config, {})
        definition.check_files(self._permissions, stored)
        return definition

    def _kept(self, name: str, config: Mapping[str, Any]) -> tuple[Connector | None, set[str]]:
        """The stored connector whose files and code a new one may keep, and what it imports."""
        imports: set[str] = set()
        if config and not self._permissions.is_explicit:
            with contextlib.suppress(ConfigError), fields.checking_imports(imports.add):
                return define(name, config, {}, self._new_secrets()).connector, imports
        return None, imports

    def _find_class(self, name: str) -> type[Connector]:
        with fields.checking_imports(self._permissions.check_import):
            return catalog.find(name)

    def _store(
        self, definition: Definition, *, target: State | None = None, must_be_new: bool = False
    ) -> None:
        name, defines = definition.name, definition.defines
        is_sink = isinstance(definition.connector, Sink)
        kind = "sink" if is_sink else "source"

        def put(entries: dict[str, Entry]) -> None:
            old = entries.get(name)
            if old is not None and old.owner == self._owner:
                if must_be_new:
                    raise ConnectorExists(f"connector {name} already exists")
                is_same = old.properties == definition.properties
                if is_same and self.group is not None:
                    return  # Every worker of the group may be started with the same file.
            if old is not None and old.type != kind:
                raise ConfigError(f"connector {name} is a {old.type}: delete it, or use a new name")
            entry = entries[name] = Entry(
                definition.properties,
                kind,
                self._owner,
                has_parts=not is_sink and defines("partitions"),
                can_set_offsets=not is_sink or not defines("offsets") or defines("set_offsets"),
                topics=definition.options.pattern,
                target=target or (old.target if old else "RUNNING"),
                catch_up=old.catch_up if old else 0,
                snapshots=old.snapshots if old else [],
            )
            plan(entries, name, [None] if entry.has_parts else [{}] * definition.options.tasks)

        with self._creating:
            self._vouched[name] = definition.properties
            super()._change(put)
            if self.group is None:
                self._definitions[name] = definition
        self._supervisor.settle()

    def _given_config(self, name: str) -> Mapping[str, Any]:
        entry = self._entry(name)
        return self._define(name, entry).config if entry.owner == self.id else entry.properties

    def _erase(self) -> None:
        """Close a worker alone, and delete its connectors with their groups and topics."""
        with Connectors(self._clients.servers, **self._clients.client_settings) as connectors:
            self.close()
            admin = connectors._clients.admin
            connectors._change(lambda stored: [stored.pop(one, None) for one in self._definitions])
            for name in self._definitions:
                with contextlib.suppress(errors.GroupIdNotFoundError):
                    admin.delete_group(sink_group(name))
            # Other workers without a group keep their connectors in the same topics.
            in_use = connectors._storage.topics if connectors._storage.entries() else ()
            for topic in self._clients.created_topics.difference(in_use):
                with contextlib.suppress(errors.UnknownTopicOrPartitionError):
                    admin.delete_topic(topic, force=True)

    def _change(self, edit: Callable[[dict[str, Entry]], object]) -> None:
        super()._change(edit)
        self._supervisor.settle()

    def _define(self, name: str, entry: Entry) -> Definition:
        if entry.owner == self.id:
            with self._creating:
                return self._definitions[name]
        is_trusted = not self._permissions.is_explicit or self.group is None
        if is_trusted or entry.properties == self._vouched.get(name):
            return super()._define(name, entry)
        # A worker that is started with only its group has imported nothing yet.
        permissions = dataclasses.replace(self._permissions, imports_own_modules=True)
        with fields.checking_imports(permissions.check_import):
            definition = super()._define(name, entry)
        definition.check_shareable(is_stored=True)
        definition.check_files(permissions)
        return definition

    def _local_reports(self) -> dict[str, TaskStatus]:
        return self._supervisor.statuses()

    def _own(self, entries: Mapping[str, Entry]) -> list[str]:
        return [name for name in entries if self.group is not None or name in self._definitions]
