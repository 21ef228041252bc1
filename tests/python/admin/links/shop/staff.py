"""The staff: users who are added, and ACLs that are granted and revoked, all at home only."""

import itertools

import pabal
from pabal._protocol.acls import Acl
from pabal.admin._backups import Report
from pabal.admin._links import FailOver
from python.admin.links.shop.part import Part, names, require_none
from python.admin.links.shop.sites import PASSWORD, Sites


class Staff(Part):
    """ACLs move with the shop. Users cannot, so each report has to name those that are missing."""

    def __init__(self, sites: Sites) -> None:
        self._sites = sites
        self._numbers = itertools.count()
        self._acls: set[Acl] = set()
        self._recent: set[Acl] = set()
        self._disputed: set[Acl] = set()  # A fail-over lost a change, which the old home keeps.
        self._hired: set[str] = set()  # The users that only one cluster has.
        self._known: set[str] = set()  # Those of them that the link has had time to see.

    def hire(self, cluster: pabal.Cluster) -> None:
        user = f"clerk{next(self._numbers)}"
        cluster.add_user(user, PASSWORD)
        self._hired.add(user)

    def change(self, cluster: pabal.Cluster, number: int) -> None:
        """Grants one of three rights, or revokes it."""
        acl = Acl("auditor", "read", "topic", ["orders", "payments", "stock"][number % 3])
        if acl in self._acls:
            cluster.revoke([acl])
        else:
            cluster.allow("auditor", "read", topic=acl.name)
        self._acls ^= {acl}
        self._recent.add(acl)

    def synced(self) -> None:
        self._recent.clear()
        self._known = set(self._hired)

    def _granted(self) -> set[Acl]:
        with self._sites.home.admin() as admin:
            return {one for one in admin.describe_acls() if one.principal == "User:auditor"}

    def _moved(self, report: FailOver) -> None:
        home = self._sites.home
        found = self._granted()
        differing = found ^ self._acls
        require_none(
            map(str, differing - self._recent - self._disputed), "these ACLs have not moved"
        )
        self._disputed |= differing
        unnamed = [user for user in self._known if not names(report, user)]
        require_none(unnamed, "the report does not name the missing users")
        for user in self._hired:
            home.add_user(user, PASSWORD)
        self._acls, self._hired, self._known = found, set(), set()

    def restored(self, lost: pabal.Cluster, report: Report) -> None:
        require_none(map(str, self._granted() ^ self._acls), "the restored ACLs differ in")
        unnamed = [user for user in self._hired if not names(report, user)]
        require_none(unnamed, "the report does not name the missing users")

    def promoted(self, report: FailOver) -> None:
        before = self._acls
        self._moved(report)
        unnamed = [one for one in map(str, before ^ self._acls) if one not in str(report)]
        require_none(unnamed, "the report does not name the ACLs that differ")

    failed_over = _moved
