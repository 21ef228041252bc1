"""The connection of a `pabal.Topic` or `pabal.Group` that was made from an address."""

import weakref
from collections.abc import Mapping
from typing import Any

from pabal._base.local_clusters import OWN_CLIENT_ID, Address, located
from pabal._client.requests.client import Client
from pabal._client.requests.patience import with_frozen_last

__all__ = ["RemoteCluster"]


class RemoteCluster:
    """An address with its login. The connection is closed when no handle uses it any more."""

    def __init__(self, address: Address, settings: Mapping[str, object]) -> None:
        servers, given = located(address, {"client_id": OWN_CLIENT_ID, **settings})
        self._client = Client.configured(servers, given)
        # A producer does not have this setting.
        common = {name: one for name, one in given.items() if "default_api_timeout" not in name}
        self._arguments = {"bootstrap_servers": servers, **common}
        weakref.finalize(self, self._client.close)

    def admin(self) -> Client:
        """Return the connection."""
        return self._client

    def client_arguments(self, config: Mapping[str, object]) -> dict[str, Any]:
        """Return the arguments of a producer or consumer with these further settings."""
        return with_frozen_last({**self._arguments, **config}, self._client.is_unlisted)
