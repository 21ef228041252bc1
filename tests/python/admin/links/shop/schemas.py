"""The schemas of payments. A registry runs on each cluster, through all moves."""

import itertools
import json
from typing import Any

import pabal
from pabal.admin._backups import Report
from pabal.admin._links import FailOver
from pabal.registry_client import RegistryClient, RegistryError
from pabal.schemas import AvroSerializer
from python.admin.links.shop.part import Losses, Part, require, require_none
from python.admin.links.shop.sites import PATIENCE, Sites


class Schemas(Part):
    """An id never has two meanings, and keeps its own unless its schema is listed as lost."""

    def __init__(self, sites: Sites) -> None:
        self._sites = sites
        self._numbers = itertools.count()
        self._meanings: dict[int, Any] = {}  # Each id that either cluster has ever given out.
        self._at_home: set[int] = set()
        self._recent: set[int] = set()
        self._lost: set[int] = set()
        self._clients = {sites.home: RegistryClient(sites.home.registry().url)}
        self._newest = {sites.home: self._register(sites.home)}
        sites.sync()
        self._clients[sites.other] = RegistryClient(sites.other.registry().url)
        self.synced()

    def evolve(self, cluster: pabal.Cluster) -> None:
        self._newest[cluster] = self._register(cluster)

    def _register(self, cluster: pabal.Cluster) -> int:
        extra = {"name": f"extra_{next(self._numbers)}", "type": "int", "default": 0}
        fields = [{"name": "order", "type": "int"}, extra]
        schema = {"type": "record", "name": "Payment", "fields": fields}
        given = cluster.wait_until(
            lambda: self._clients[cluster].register("payments-value", schema), timeout=PATIENCE
        ).id
        require(given not in self._meanings, f"schema id {given} has two meanings")
        self._meanings[given] = schema
        if cluster is self._sites.home:
            self._at_home.add(given)
            self._recent.add(given)
        else:
            self._lost.add(given)
        return given

    def payment(self, cluster: pabal.Cluster, order: int) -> bytes:
        """Returns a record in the newest schema that this cluster has."""
        schema_id = self._newest[cluster]
        body = AvroSerializer(self._meanings[schema_id])({"order": order})
        return b"\0" + schema_id.to_bytes(4, "big") + body

    def _missing(self) -> set[int]:
        """Returns the ids that the registry at home does not know, and checks the others."""
        home, missing = self._sites.home, set()
        self.evolve(home)  # A registry that has written has read its whole topic.
        for schema_id, meaning in self._meanings.items():
            try:
                found = json.loads(self._clients[home].schema(schema_id).text)
            except RegistryError:
                missing.add(schema_id)
            else:
                require(found == meaning, f"schema id {schema_id} has two meanings")
                require(schema_id in self._at_home, f"schema {schema_id} was lost, but is back")
        return missing & self._at_home

    def synced(self) -> None:
        self._recent.clear()
        self._newest[self._sites.other] = self._newest[self._sites.home]

    def audit(self) -> None:
        require_none(self._missing(), "the registry lacks the ids")

    def restored(self, lost: pabal.Cluster, report: Report) -> None:
        self._clients[self._sites.home] = RegistryClient(self._sites.home.registry().url)
        self.audit()

    def promoted(self, report: FailOver) -> None:
        self.audit()

    def failed_over(self, report: FailOver) -> None:
        self._lost = self._missing()
        require_none(self._lost - self._recent, "the registry was in sync, but lacks the ids")
        self._at_home -= self._lost

    def reversed(self, losses: Losses) -> None:
        listed = {json.loads(one["value"] or "{}").get("id") for one in losses.of("_schemas")}
        require_none(self._lost - listed, "the lost records do not include the schemas")
        self._lost = set()
