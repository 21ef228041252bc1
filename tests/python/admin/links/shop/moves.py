"""The operator, who disturbs the clusters and moves the shop between them."""

import json
import re
from collections.abc import Sequence
from contextlib import AbstractContextManager
from tempfile import mkdtemp

import pabal
from python.admin.links.shop.crashes import after_change
from python.admin.links.shop.part import Losses, Part, require, require_none
from python.admin.links.shop.sites import PATIENCE, Sites, revive, revive_if_needed


def _is_ahead(difference: str) -> bool:
    """Returns whether a group has read further at the old source, which the way back keeps."""
    pairs = re.findall(
        r"(?:offset (\d+)|no offset) in \S+ here and (\d+) at the source", difference
    )
    is_reader = difference.startswith(("group billing ", "group connect-archive "))
    return is_reader and all(here and int(here) > int(there) for here, there in pairs)


class Operator:
    def __init__(self, sites: Sites, parts: Sequence[Part]) -> None:
        self._sites = sites
        self._parts = parts
        self._is_planned = True  # Whether the last move was.
        self._chosen_backup: int | None = None
        self.reports: list[str] = []

    def kill_at_home(self, number: int) -> None:
        self._kill(self._sites.home, number)

    def kill_elsewhere(self, number: int) -> None:
        self._kill(self._sites.other, number)

    def _kill(self, cluster: pabal.Cluster, number: int) -> None:
        """Kills a broker. If the shop can work without it, it stays down for now."""
        revive(cluster)
        cluster.brokers[number % len(cluster.brokers)].kill()
        if len(cluster.brokers) == 1:
            is_needed = cluster is self._sites.home
        else:  # A follower that is down for longer than a tombstone lives misses it, link or not.
            is_needed = self._sites.setup.drops_tombstones
        if is_needed:
            revive(cluster)

    def black_out(self) -> None:
        for broker in self._sites.home.brokers:
            broker.kill()

    def cut(self) -> None:
        revive_if_needed(self._sites.other)
        self._sites.link.cut()

    def heal(self) -> None:
        self._sites.link.heal()

    def _revive_all(self) -> None:
        revive(self._sites.home)
        revive(self._sites.other)

    def sync(self) -> None:
        self._revive_all()
        if self._sites.setup.is_secured:  # Otherwise only a move copies the ACLs.
            self._sites.link.alter(acls=True, timeout=PATIENCE)
        self._sites.sync()
        differences = self._sites.link.verify(timeout=PATIENCE).differences
        wrong = [one for one in differences if not _is_ahead(one)]
        require_none(wrong, "the link is in sync, but the clusters differ")
        for part in self._parts:
            part.synced()

    def _crash(self, change: int, victim: int) -> AbstractContextManager[None]:
        """Kills and starts a broker after that change of an operation; never for 0."""

        def crash() -> None:
            cluster = (self._sites.home, self._sites.other)[victim % 2]
            if any(broker.is_running for broker in cluster.brokers):
                revive(cluster)
                cluster.brokers[victim % len(cluster.brokers)].kill()
                cluster.start(timeout=PATIENCE)

        return after_change(change, crash)

    def promote(self, change: int = 0, victim: int = 0) -> None:
        revive_if_needed(self._sites.home)
        revive_if_needed(self._sites.other)
        for part in self._parts:
            part.before_promotion()
        with self._crash(change, victim):
            report = self._sites.despite_stops(lambda: self._sites.link.promote(timeout=PATIENCE))
        self.reports.append(str(report))
        require(str(report.missing) == "none" and not report.aborted, "a promotion reports a loss")
        for part in self._parts:
            part.synced()
        self._sites.swap()
        self._is_planned = True
        for part in self._parts:
            part.promoted(report)

    def fail_over(self, change: int = 0, victim: int = 0) -> None:
        revive_if_needed(self._sites.other)
        with self._crash(change, victim):
            report = self._sites.link.fail_over(timeout=PATIENCE)
        self.reports.append(str(report))
        self._sites.swap()
        self._is_planned = False
        for part in self._parts:
            part.failed_over(report)

    def reverse(self, change: int = 0, victim: int = 0) -> None:
        self.heal()
        self._revive_all()
        with self._sites.other.admin() as admin:  # A killed broker may remember former members.
            self._sites.other.wait_until(
                lambda: all(group.state == "Empty" for group in admin.list_groups()),
                what="groups without members",
                timeout=PATIENCE,
            )
        folder = mkdtemp(dir=self._sites.folder)
        with self._crash(change, victim):
            self._sites.link = self._sites.link.reverse(save_to=folder, timeout=PATIENCE)
        lost = self._sites.link.lost
        self.reports.append(str(lost))
        require(not (lost and self._is_planned), "a promotion has lost records")
        lines = [line for path in lost.files for line in path.read_text("utf-8").splitlines()]
        require(len(lines) == len(lost), "the files do not have all lost records")
        losses = Losses([json.loads(line) for line in lines], lost.notes)
        for part in self._parts:
            part.reversed(losses)
        self.sync()

    def drill(self, change: int = 0, victim: int = 0) -> None:
        """Fails over while the shop stays at home, works on the copy, and undoes that."""
        self.reports.append(str(self._sites.link.fail_over(timeout=PATIENCE)))
        for part in self._parts:
            part.rehearse(self._sites.other)
        with self._crash(change, victim):
            self._sites.link.resume(truncate=True, discard=True, timeout=PATIENCE)
        self.sync()

    def back_up(self) -> None:
        self._chosen_backup = self._back_up(self._sites.home)

    def back_up_elsewhere(self) -> None:
        self._back_up(self._sites.other)

    def _backups_of(self, cluster: pabal.Cluster) -> pabal.Backups:
        return pabal.Backups(self._sites.folder / "backups" / cluster.cluster_id)

    def _back_up(self, cluster: pabal.Cluster) -> int:
        """Each cluster's backups build on those from before its moves and truncations."""
        backups = self._backups_of(cluster)
        report = pabal.backup(cluster, backups, timeout=PATIENCE)
        require_none(report.problems, "the backup has problems")
        backups.prune(keep=2)
        backups.verify()
        return report.number

    def abandon(self) -> None:
        """Backs the shop up, and makes an empty cluster its home."""
        self.back_up()
        self._sites.replace_other()
        for part in self._parts:
            part.synced()
        self._sites.swap()

    def restore(self) -> None:
        """Brings back exactly what was abandoned, whatever later backups have."""
        lost, home = self._sites.other, self._sites.home
        backups = self._backups_of(lost)
        report = pabal.restore(backups, home, number=self._chosen_backup, timeout=PATIENCE)
        self.reports.append(str(report))
        require_none(report.problems, "the restore has problems")
        for part in self._parts:
            part.restored(lost, report)

    def audit(self) -> None:
        for part in self._parts:
            part.audit()
