"""The cluster of ``pabal_env`` or ``pabal_port``, which starts before the first import."""

import os
import re
from dataclasses import replace
from urllib.parse import urlsplit

import pytest

from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._testing.baseline import Baseline
from pabal._testing.options import Options, default_options
from pabal.cluster import Cluster
from pabal.cluster._environment import REGISTRY_PLACEHOLDER, chosen_variables
from pabal.errors import PabalError
from pabal.registry import Registry

__all__ = ["EarlyCluster"]


class EarlyCluster:
    """A plugin that starts the shared cluster, and keeps its address in the environment.

    Each process of pytest-xdist has one. A worker overwrites the variables that it inherits.
    """

    def __init__(self, config: pytest.Config) -> None:
        # Pytest copies the command line to `config.option` only after it has loaded conftest.py.
        given = vars(config.known_args_namespace)
        vars(config.option).update({one: given[one] for one in given if one.startswith("pabal_")})
        self.options = default_options(config).of_cluster
        entries = config.getini("pabal_env")
        if entries and self.options.is_exclusive:
            raise pytest.UsageError(
                "pabal_env cannot be combined with a fixed port or directory: "
                "remove pabal_port and log.dirs, and give the listeners in pabal_config the port 0"
            )
        self._config = config
        self._has_registry = any(REGISTRY_PLACEHOLDER in entry for entry in entries)
        self._next_options = self.options
        self.registry: Registry | None = None
        try:
            self.baseline = self.start()
            settings = self.baseline.cluster.client_settings(library="librdkafka")
            url = self.registry.url if self.registry else None
            self._variables = chosen_variables(entries, settings, url)
        except (PabalError, ValueError) as error:
            if not entries:
                raise
            raise pytest.UsageError(f"pabal_env: {error}") from None
        patch = pytest.MonkeyPatch()
        config.add_cleanup(patch.undo)
        for name, value in self._variables.items():
            patch.setenv(name, value)

    def start(self) -> Baseline:
        """Start the cluster. One that replaces a closed one has the same addresses."""
        cluster = Cluster(**self._next_options.arguments())
        self._config.add_cleanup(cluster.close)
        self._next_options = _with_ports_of(cluster, self.options)
        if self._has_registry:
            port = urlsplit(self.registry.url).port if self.registry else 0
            self.registry = cluster.registry(port=port, client_id=OWN_CLIENT_ID)
        return Baseline(cluster, saves_records=True)

    def check(self, options: Options) -> None:
        """Refuse a test that would look at another cluster than its application uses."""
        if self._variables and options != self.options:
            pytest.fail(
                "@pytest.mark.pabal_cluster asks for another pabal_cluster than the one in "
                f"${next(iter(self._variables))}: set its options in the ini file, "
                "or use pabal_cluster_factory",
                pytrace=False,
            )

    def pytest_collection_finish(self) -> None:
        """Keep what the imports did to the cluster, as if a fixture of the session had done it."""
        self.baseline.keep(self, None)

    def pytest_sessionstart(self) -> None:
        """Refuse to run tests whose application would connect to another address."""
        for name, value in self._variables.items():
            if os.environ.get(name) != value:
                raise pytest.UsageError(
                    f"pabal_env: ${name} was overwritten by a plugin, a conftest.py or the "
                    "application's settings; remove it there"
                )


def _with_ports_of(cluster: Cluster, options: Options) -> Options:
    """The options for another cluster at the same addresses."""
    config = dict(options.config)
    if "listeners" not in config:
        ports = (int(broker.address.rpartition(":")[2]) for broker in cluster.brokers)
        return replace(options, port=tuple(ports))
    for name, address in cluster.listeners.items():
        entry = rf"(\b{re.escape(name)}://[^,]*:)\d+"
        config["listeners"] = re.sub(
            entry, rf"\g<1>{address.rpartition(':')[2]}", config["listeners"]
        )
    return replace(options, config=tuple(config.items()))
