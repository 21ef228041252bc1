"""Compares the ACLs, users and quotas of the two clusters, and copies the ACLs.

ACLs change with the operator's rights, never with the brokers': otherwise the right to change a
link's settings, or control of its source, would grant every other right.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property

from pabal import _requests
from pabal._base.plurals import counted
from pabal.acls import UNKNOWN, Acl
from pabal.descriptions import Quota
from pabal.links import memos
from pabal.links.inventory import Access
from pabal.links.session import Changes, LinkError, Session, listed, named
from pabal.links.switch import Note, Problem, Remark

__all__ = ["FOLLOWS_ACLS", "AccessComparison", "copy_acls", "inherited"]

# "true" if ACLs are copied, "false" if this cluster has its own access rules; at first neither.
FOLLOWS_ACLS = "memo.acls"

_ACLS_IN_REQUEST = 5000  # The controller takes twice as many.


@dataclass
class AccessComparison:
    """The access rules of both clusters, for a link with these settings, topics and groups."""

    source: Access
    here: Access
    settings: Changes
    topics: Collection[str]
    groups: Collection[str]

    @property
    def follows(self) -> bool:
        """Whether the link copies ACLs."""
        return self.settings.get(FOLLOWS_ACLS) == "true"

    @cached_property
    def granted(self) -> list[Acl]:
        """The source's ACLs that are missing here."""
        if self.source.acls is None or self.here.acls is None:
            return []
        return sorted(self.source.acls - self.here.acls)

    @cached_property
    def revoked(self) -> list[Acl]:
        """The ACLs that came from the source, which no longer has them."""
        copied = memos.recall(self.settings, memos.ACLS)
        return [one for one in self._only_here if memos.digest(one) in copied]

    @cached_property
    def _only_here(self) -> list[Acl]:
        if self.source.acls is None or self.here.acls is None:
            return []
        return sorted(self.here.acls - self.source.acls)

    def remarks(self, *, with_changes: bool = True) -> Iterator[Remark]:
        """The differences. ``with_changes`` includes those that `copy_acls` removes."""
        kind = Note if self.settings.get(FOLLOWS_ACLS) == "false" else Problem
        for side, unknown in (("the source", self.source.unknown), ("here", self.here.unknown)):
            for why in dict.fromkeys(unknown.values()):
                parts = [part for part in unknown if unknown[part] == why]
                text = f"{', '.join(parts)} are not compared ({side}: {why})"
                yield Problem(text) if self.follows and "ACLs" in parts else Note(text)
        yield from self._of_acls(kind, with_changes=with_changes or not self.follows)
        if "users" not in self.here.unknown:
            yield from self._of_users(kind)
        if "quotas" not in self.here.unknown:
            yield from self._of_quotas(kind)

    def _of_acls(self, kind: type[Remark], *, with_changes: bool) -> Iterator[Remark]:
        if self.here.acls is None and "ACLs" not in self.here.unknown and self._principals:
            yield kind("the source has ACLs, but this cluster has no authorizer and allows all")
        missing = [one for one in self.granted if self.follows or self._concerns(one)]
        if with_changes and missing:
            yield kind(f"{_acls('missing here', missing)}; alter the link with acls to copy them")
        if with_changes and self.revoked:
            yield kind(
                f"{_acls('revoked at the source, but still in force here', self.revoked)}; alter "
                "the link with acls to delete them"
            )
        own = {*self._only_here} - {*self.revoked}
        if grants := sorted(
            one for one in own if one.permission == "allow" and self._concerns(one)
        ):
            # Once ACLs are copied, the memo tells this cluster's own from the revoked ones.
            yield (Note if self.follows else kind)(_acls("here, but not at the source", grants))

    def _of_users(self, kind: type[Remark]) -> Iterator[Remark]:
        missing = self.source.users - self.here.users - {self.settings.get("sasl.username") or ""}
        is_everybody = self.source.acls is None or "User:*" in self._principals
        needed = {one for one in missing if is_everybody or f"User:{one}" in self._principals}
        if needed:
            yield kind(
                f"{named('user', needed)} of the source cannot log in here; passwords cannot be "
                "copied, so set them with pabal user"
            )
        if others := missing - needed:
            yield Note(f"{named('user', others)} of the source cannot log in here")

    def _of_quotas(self, kind: type[Remark]) -> Iterator[Remark]:
        here = {_entity(one): one.limits for one in self.here.quotas}
        missing, others = [], []
        for quota in self.source.quotas:
            if quota.entity.get("user", "") == self.settings.get("sasl.username", ()):
                continue
            limits = here.get(_entity(quota), {})
            if quota.limits.keys() - limits.keys():
                missing.append(_entity(quota))
            elif quota.limits != limits:
                others.append(_entity(quota))
        if missing:
            names = listed(sorted(missing), ", ")
            yield kind(f"the quotas of {names} are not copied; set them here with pabal quota")
        if others:
            yield Note(f"the quotas of {listed(sorted(others), ', ')} have other limits here")

    @cached_property
    def _principals(self) -> set[str]:
        """Those that the source's ACLs name for the link's topics and groups."""
        return {one.principal for one in self.source.acls or () if self._covers(one)}

    def _covers(self, acl: Acl) -> bool:
        if acl.principal == f"User:{self.settings.get('sasl.username')}":
            return False  # The link's own user has no work here.
        names = {"topic": self.topics, "group": self.groups}.get(acl.resource_type, ())
        if acl.pattern == "prefixed":
            return any(name.startswith(acl.name) for name in names)
        return acl.name in names or (acl.name == "*" and bool(names))

    def _concerns(self, acl: Acl) -> bool:
        """Whether the applications of the link's topics depend on an ACL."""
        is_further = acl.resource_type in {"group", "transactional_id"}
        return self._covers(acl) or (is_further and acl.principal in self._principals)


def _acls(what: str, acls: Iterable[Acl]) -> str:
    texts = [str(one) for one in acls]
    return f"{counted(len(texts), 'ACL')} {what} ({listed(texts)})"


def _entity(quota: Quota) -> str:
    return " with ".join(
        f"the default {kind}" if name is None else f"{kind} {name}"
        for kind, name in sorted(quota.entity.items(), key=lambda one: one[0], reverse=True)
    )


def copy_acls(
    session: Session, link: str, comparison: AccessComparison, *, dry_run: bool = False
) -> Iterator[Remark]:
    """Create the ACLs that the source has granted, and delete those that it has revoked."""
    for side, access in (("the source", comparison.source), ("this cluster", comparison.here)):
        if access.acls is None:
            why = access.unknown.get("ACLs", "it has no authorizer")
            raise LinkError(f"cannot read the ACLs of {side}: {why}")
    foreign = [one for one in comparison.granted if UNKNOWN in (one.operation, one.resource_type)]
    granted, revoked = sorted({*comparison.granted} - {*foreign}), comparison.revoked
    if not dry_run:
        # Rights on the cluster that were here before stay, or the operator could be locked out.
        shared = [one for one in comparison.source.acls or () if one.resource_type != "cluster"]
        memos.update(session, link, memos.ACLS, add=[*granted, *shared])
        # In between, nothing is allowed that neither the old rules nor the new ones allow.
        for change, acls, permission in (
            (_requests.security.create_acls, granted, "deny"),
            (_requests.security.delete_acls, revoked, "allow"),
            (_requests.security.create_acls, granted, "allow"),
            (_requests.security.delete_acls, revoked, "deny"),
        ):
            own = [one for one in acls if one.permission == permission]
            for first in range(0, len(own), _ACLS_IN_REQUEST):
                change(session.admin, own[first : first + _ACLS_IN_REQUEST])
        memos.update(session, link, memos.ACLS, remove=revoked)
    tense = "would be " if dry_run else ""
    if granted:
        yield Note(_acls(f"{tense}copied", granted))
    if revoked:
        yield Note(_acls(f"{tense}deleted, as at the source", revoked))
    if foreign:
        yield Problem(_acls("cannot be copied, because pabal lacks their operation", foreign))


def inherited(settings: Changes, back: Changes) -> dict[str, str | None]:
    """The changes that let the link ``back`` treat ACLs as the link with ``settings`` does."""
    if FOLLOWS_ACLS not in settings:
        return {}
    copied = memos.recall(settings, memos.ACLS) | memos.recall(back, memos.ACLS)
    choice = back.get(FOLLOWS_ACLS, settings[FOLLOWS_ACLS])
    return {FOLLOWS_ACLS: choice, **memos.storing(back, memos.ACLS, copied)}
