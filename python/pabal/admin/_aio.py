"""The administrator's client for asyncio, `pabal.aio.Admin`."""

import functools
import sys
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, Unpack

from pabal._base.display import without_examples
from pabal._base.local_clusters import Address
from pabal._client.async_client import AsyncClient
from pabal._client.running.loop_calls import LoopCalls, patience_after
from pabal.admin import _admin as blocking_admin
lazy from pabal._client.settings import AdminSettings

# How many calls of an `Admin` run at the same time.
_MOST_ADMIN_CALLS = 8


def _awaited[**P, T](
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method of the blocking `Admin`, with the same arguments, as a coroutine."""

    @functools.wraps(method)
    async def call(self: Admin, /, *arguments: P.args, **options: P.kwargs) -> T:
        def borrow() -> T:
            return self._borrowing(lambda admin: method(admin, *arguments, **options))

        return await self._call(borrow)

    call.__doc__ = without_examples(method)
    return call


class Admin(AsyncClient[blocking_admin.Admin]):
    """`pabal.Admin` for asyncio: most methods are coroutines with the same arguments.

    Create it in a coroutine, as it belongs to the running event loop.

    Examples
    --------
    >>> import asyncio
    >>> async def main(servers):
    ...     async with Admin(servers) as admin:
    ...         await admin.create_topic("orders", partitions=3)
    ...         return await admin.list_topics()
    >>> asyncio.run(main(cluster.bootstrap_servers))
    ['orders']
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        **config: Unpack[AdminSettings],
    ) -> None:
        self._connect = functools.partial(blocking_admin.Admin, bootstrap_servers, **config)
        super().__init__(self._connect)
        # A blocking client serves one call at a time, so each concurrent call gets its own.
        self._calls = LoopCalls(_MOST_ADMIN_CALLS)
        self._admins = [self._blocking]
        self._idle = [self._blocking]

    def _borrowing[T](self, call: Callable[[blocking_admin.Admin], T]) -> T:
        if self._is_closed:
            return call(self._blocking)
        try:
            admin = self._idle.pop()
        except IndexError:
            self._admins.append(admin := self._connect())
            if self._is_closed:  # Another thread has closed the others meanwhile.
                admin.close()
        try:
            return call(admin)
        finally:
            self._idle.append(admin)

    async def close(self) -> None:
        """Close the client after the calls that tasks are awaiting. Closing it again has no effect.

        It ends a call whose task was cancelled, once that call has run for a second.
        """

        def end() -> None:
            self._is_closed = True
            for admin in self._admins:
                admin.close()

        try:
            await self._calls.close(end, "closing the client", patience_after(sys.exc_info()[1]))
        finally:
            if not self._is_closed:  # This task was cancelled while it waited for other calls.
                end()

    create_topic = _awaited(blocking_admin.Admin.create_topic)
    delete_topic = _awaited(blocking_admin.Admin.delete_topic)
    list_deleted_topics = _awaited(blocking_admin.Admin.list_deleted_topics)
    undelete_topic = _awaited(blocking_admin.Admin.undelete_topic)
    list_topics = _awaited(blocking_admin.Admin.list_topics)
    describe_topic = _awaited(blocking_admin.Admin.describe_topic)
    create_partitions = _awaited(blocking_admin.Admin.create_partitions)
    describe_configs = _awaited(blocking_admin.Admin.describe_configs)
    alter_configs = _awaited(blocking_admin.Admin.alter_configs)
    list_offsets = _awaited(blocking_admin.Admin.list_offsets)
    delete_records = _awaited(blocking_admin.Admin.delete_records)
    list_groups = _awaited(blocking_admin.Admin.list_groups)
    describe_group = _awaited(blocking_admin.Admin.describe_group)
    delete_group = _awaited(blocking_admin.Admin.delete_group)
    list_group_offsets = _awaited(blocking_admin.Admin.list_group_offsets)
    list_offsets_by_group = _awaited(blocking_admin.Admin.list_offsets_by_group)
    alter_group_offsets = _awaited(blocking_admin.Admin.alter_group_offsets)
    reset_group_offsets = _awaited(blocking_admin.Admin.reset_group_offsets)
    delete_group_offsets = _awaited(blocking_admin.Admin.delete_group_offsets)
    list_transactions = _awaited(blocking_admin.Admin.list_transactions)
    describe_transactions = _awaited(blocking_admin.Admin.describe_transactions)
    describe_producers = _awaited(blocking_admin.Admin.describe_producers)
    create_link = _awaited(blocking_admin.Admin.create_link)
    links = _awaited(blocking_admin.Admin.links)
    give_up_damage = _awaited(blocking_admin.Admin.give_up_damage)
    elect_leaders = _awaited(blocking_admin.Admin.elect_leaders)
    alter_partition_reassignments = _awaited(blocking_admin.Admin.alter_partition_reassignments)
    list_partition_reassignments = _awaited(blocking_admin.Admin.list_partition_reassignments)
    alter_replica_log_dirs = _awaited(blocking_admin.Admin.alter_replica_log_dirs)
    describe_log_dirs = _awaited(blocking_admin.Admin.describe_log_dirs)
    describe_cluster = _awaited(blocking_admin.Admin.describe_cluster)
    describe_quorum = _awaited(blocking_admin.Admin.describe_quorum)
    add_raft_voter = _awaited(blocking_admin.Admin.add_raft_voter)
    remove_raft_voter = _awaited(blocking_admin.Admin.remove_raft_voter)
    describe_features = _awaited(blocking_admin.Admin.describe_features)
    update_features = _awaited(blocking_admin.Admin.update_features)
    create_acls = _awaited(blocking_admin.Admin.create_acls)
    describe_acls = _awaited(blocking_admin.Admin.describe_acls)
    delete_acls = _awaited(blocking_admin.Admin.delete_acls)
    set_user = _awaited(blocking_admin.Admin.set_user)
    delete_user = _awaited(blocking_admin.Admin.delete_user)
    describe_users = _awaited(blocking_admin.Admin.describe_users)
    alter_quotas = _awaited(blocking_admin.Admin.alter_quotas)
    describe_quotas = _awaited(blocking_admin.Admin.describe_quotas)
    create_delegation_token = _awaited(blocking_admin.Admin.create_delegation_token)
    renew_delegation_token = _awaited(blocking_admin.Admin.renew_delegation_token)
    expire_delegation_token = _awaited(blocking_admin.Admin.expire_delegation_token)
    describe_delegation_tokens = _awaited(blocking_admin.Admin.describe_delegation_tokens)
