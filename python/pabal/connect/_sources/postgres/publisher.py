"""The publication of a `PostgresSource`: which tables it can have, and its upkeep."""

from collections import Counter
from collections.abc import Collection, Sequence

from pabal.connect._api import ConfigError
from pabal.connect._drivers import quoted
from pabal.connect._sources.postgres.catalog import Catalog
from pabal.connect._sources.postgres.table_listing import Listing, find_listings, find_publication
from pabal.connect._sources.rows import TableId


class Publisher:
    """A publication as of the last `look`. It ``is_own`` unless the settings name it."""

    def __init__(self, catalog: Catalog, name: str, *, may_alter: bool, is_own: bool) -> None:
        self._connection = catalog.connection
        self._name = name
        self._may_alter = may_alter
        self._is_own = is_own and may_alter
        self._listings: list[Listing] = []
        self._lock_failures: Counter[int] = Counter()  # By table.
        self._found = find_publication(self._connection, name)

    def exists(self) -> bool:
        """Return whether the publication exists now."""
        return bool(find_publication(self._connection, self._name).oid)

    def look(self) -> list[Listing]:
        """Return all tables of the database."""
        self._found = find_publication(self._connection, self._name)
        self._listings = find_listings(self._connection, self._found)
        return self._listings

    def obstacle(self, listing: Listing, *, is_followed: bool) -> str | None:
        """Return why a table cannot be captured."""
        if not (listing.is_readable or is_followed):
            return "cannot be read by this role: GRANT SELECT on it"
        harm = None if {"update", "delete"}.issubset(self._found.left_out) else listing.harm
        if reason := harm or listing.flaw:
            return reason.replace("PUBLICATION …", f"PUBLICATION {quoted(self._name)}")
        if listing.is_published or (self._may_alter and listing.is_owned):
            return None
        verb, word = ("ALTER", "ADD") if self._found.oid else ("CREATE", "FOR")
        table = quoted(listing.schema, listing.name)
        command = f"{verb} PUBLICATION {quoted(self._name)} {word} TABLE {table}"
        return f"is not published: as its owner, run {command}"

    def omission(self, skipped: Collection[str]) -> str | None:
        """Say what the publication leaves out, besides Debezium's ``skipped`` operations."""
        letters = {"insert": "c", "update": "u", "delete": "d"}
        if missing := [name for name in self._found.left_out if letters[name] not in skipped]:
            return (
                f"publication {self._name} leaves out each {' and '.join(missing)}: run ALTER "
                f"PUBLICATION {quoted(self._name)} SET (publish = 'insert, update, delete, "
                "truncate'), or set repair to false if copies need not be equal"
            )
        return None

    def add_generated_columns(self) -> None:
        """Publish them from PostgreSQL 18 on, which refuses some updates otherwise."""
        if self._is_own and self._found.has_generated is False:
            self._alter("set (publish_generated_columns = stored)")

    def publish(self, tables: Collection[TableId]) -> bool:
        """Add tables as far as nobody has locked them, and return whether anything was missing."""
        if not self._found.oid:
            if not self._may_alter:
                raise ConfigError(f"publication {self._name} does not exist: create it")
            generated = ", publish_generated_columns = stored" if self._found.has_generated else ""
            self._run(
                f"create publication {quoted(self._name)} "
                f"with (publish_via_partition_root{generated})"
            )
        missing = [one for one in self._listings if one.oid in tables and not one.is_published]
        for listing in sorted(missing, key=lambda one: self._lock_failures[one.oid]):
            if not self._alter(f"add table only {quoted(listing.schema, listing.name)}"):
                self._lock_failures[listing.oid] += 1
                break  # The log waits meanwhile.
        return bool(missing) or not self._found.oid

    def withdraw_harmed(self, selected: Sequence[Listing]) -> None:
        """Remove the tables that have lost their identity, so that they can be updated again."""
        if not self._may_alter or {"update", "delete"}.issubset(self._found.left_out):
            return
        for listing in self._listings if self._is_own else selected:
            if listing.harm and listing.is_member and listing.is_owned:
                self._alter(f"drop table only {quoted(listing.schema, listing.name)}")

    def remove(self) -> bool:
        """Drop the publication if it is the connector's own. Return False if the role may not."""
        if self._is_own:
            try:
                self._run(f"drop publication if exists {quoted(self._name)}")
            except ConfigError:
                return False
        return True

    def _alter(self, action: str) -> bool:
        """Return False if DDL of the application was in the way. The next look tries again."""
        from psycopg import errors

        try:
            self._run(f"alter publication {quoted(self._name)} {action}")
        except (
            errors.LockNotAvailable,
            errors.DeadlockDetected,
            errors.UndefinedTable,
            errors.UndefinedObject,
            errors.DuplicateObject,
        ):
            return False
        return True

    def _run(self, statement: str) -> None:
        from psycopg.errors import InsufficientPrivilege

        try:
            self._connection.execute(statement.encode())
        except InsufficientPrivilege as error:
            raise ConfigError(
                f"cannot set up publication {self._name} ({error}): "
                "have an administrator create it for the tables"
            ) from None
