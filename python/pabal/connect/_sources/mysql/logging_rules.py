"""The settings of a server that decide which changes its binary log has."""

from pabal.connect._sources.mysql.connection import Connection, Denied

_REQUIRED = {
    "log_bin": "ON",
    "binlog_format": "ROW",
    "binlog_row_image": "FULL",
    "binlog_row_metadata": "FULL",
    "gtid_mode": "ON",  # MariaDB lacks it, and always has GTIDs.
}
_LOGS_REPLICATED = ("log_replica_updates", "log_slave_updates")  # The new name and the old one.
_REPLICA_FILTERS = "Do_DB Ignore_DB Do_Table Ignore_Table Wild_Do_Table Wild_Ignore_Table"


class LoggingRules:
    """What a server logs now.

    Attributes
    ----------
    obstacle : str
        Why no table can be followed, and what to do; or empty.
    warnings : list of str
        What may be missing from the log.
    logs_cascades : bool
        Whether the log has the rows that foreign keys change, as it does since MySQL 9.6.
    """

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._variables = connection.variables(
            *_REQUIRED,
            *_LOGS_REPLICATED,
            *("binlog_do_db", "binlog_ignore_db", "lower_case_table_names", "wsrep_on"),
            "innodb_native_foreign_keys",
        )
        self.warnings: list[str] = []
        self.logs_cascades = self._variables.get("innodb_native_foreign_keys") == "OFF"
        self.obstacle = self._wrong_settings() or self._unlogged_replication()
        self._logged, self._ignored = self._filters()
        if self._logged or self._ignored:
            self.warnings.append(
                "binlog-do-db and binlog-ignore-db leave out statements such as TRUNCATE by the "
                "default database of their session: run them after USE of the table's database"
            )

    def obstacle_of(self, database: str) -> str:
        """Return why the log lacks the changes of a database, and what to do; or empty."""
        name = self._folded(database)
        if self._logged and name not in self._logged:
            return f"the server does not log its database: add binlog-do-db={database}"
        if not self._logged and name in self._ignored:
            return f"the server does not log its database: remove binlog-ignore-db={database}"
        return ""

    def _wrong_settings(self) -> str:
        connection = self._connection
        if connection.version < ((10, 5) if connection.is_mariadb else (8, 0, 17)):
            version = ".".join(map(str, connection.version))
            return f"the server's version is {version}: it needs MySQL 8.0.17 or MariaDB 10.5"
        wrong = [
            f"{name}='{value}' (is {self._variables[name]})"
            for name, value in _REQUIRED.items()
            if self._variables.get(name, value) != value
        ]
        return f"the server needs the settings {', '.join(wrong)}" if wrong else ""

    def _unlogged_replication(self) -> str:
        if self._connection.is_mariadb:
            channels = self._show("show all slaves status")
            ((_, running),) = self._connection.query("show global status like 'Slaves_running'")
            is_replica = bool(channels) or running != "0" or self._variables.get("wsrep_on") == "ON"
        else:
            word = "replica" if self._connection.version >= (8, 0, 22) else "slave"
            channels = self._show(f"show {word} status")
            is_replica = bool(channels)
        self.warnings += [
            f"the server is a replica with {name}={channel[name]}: the tables that this leaves out "
            "lack the changes of the primary"
            for channel in channels or ()
            for name in (f"Replicate_{each}" for each in _REPLICA_FILTERS.split())
            if channel.get(name)
        ]
        setting = next(name for name in _LOGS_REPLICATED if name in self._variables)
        if self._variables[setting] == "ON":
            return ""
        if is_replica:
            return (
                f"the server is a replica that does not log what it applies: set {setting}=ON, or "
                "read from the primary"
            )
        if channels is None and not self._connection.is_mariadb:
            self._warn_of_privilege(f"it is a replica, which needs {setting}=ON")
        return ""

    def _filters(self) -> list[set[str]]:
        """Return the databases of binlog-do-db, and those of binlog-ignore-db."""
        names = ("Binlog_Do_DB", "Binlog_Ignore_DB")
        is_renamed = not self._connection.is_mariadb and self._connection.version >= (8, 2)
        if "binlog_do_db" in self._variables:
            lists = [self._variables[name.lower()] for name in names]
        elif status := self._show(f"show {'binary log' if is_renamed else 'master'} status"):
            lists = [status[0][name] for name in names]
        else:
            lists = ["", ""]
            self._warn_of_privilege("it has binlog-do-db or binlog-ignore-db")
        return [set(filter(None, self._folded(each or "").split(","))) for each in lists]

    def _folded(self, name: str) -> str:
        return name if self._variables["lower_case_table_names"] == "0" else name.lower()

    def _show(self, query: str) -> list[dict[str, str]] | None:
        try:
            return self._connection.records(query)
        except Denied:
            return None

    def _warn_of_privilege(self, question: str) -> None:
        self.warnings.append(
            f"the server does not tell whether {question}, so its log may lack changes: "
            "GRANT REPLICATION CLIENT ON *.*"
        )
