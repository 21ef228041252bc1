"""Compares the ACLs, users and quotas of the two clusters, and copies the ACLs.

ACLs change with the operator's rights, never with the brokers': otherwise the right to change a
link's settings, or control of its source, would grant every other right.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property

from pabal._base.plurals import counted
from pabal._client import requests
from pabal._protocol.acls import UNKNOWN, Acl
from pabal._protocol.descriptions import Quota
from pabal.admin._links import memos
from pabal.admin._links.inventory import Access, read_access
from pabal.admin._links.session import Changes, LinkError, Session, listed, named
from pabal.admin._links.switch import Note, Problem, Remark

__all__ = ["FOLLOWS_ACLS", "AccessComparison", "copy_acls", "inherited"]

# "true" if ACLs are copied, "false" if this cluster has its own access rules; at first neither.
FOLLOWS_ACLS = "memo.acls"

_ACLS_IN_REQUEST = 5000  # The controller takes twice as many.


@dataclass
class AccessComparison:
    """The access rules of both clusters, for a link with these settings, topics and groups.

    Unless ``is_all``, the topics are only some of the link's, and only their ACLs are to change.
    """

    source: Access
    here: Access
    settings: Changes
    topics: Collection[str]
    groups: Collection[str]
    is_all: bool

    @property
    def follows(self) -> bool:
        """Whether the link copies ACLs."""
        return self.settings.get(FOLLOWS_ACLS) == "true"

    @cached_property
    def granted(self) -> list[Acl]:
        """The source's ACLs that are missing here, and were never copied."""
        return self._chosen([one for one in self._only_there if not self._is_copied(one)], "allow")

    @cached_property
    def revoked(self) -> list[Acl]:
        """The ACLs that came from the source, which no longer has them."""
        return self._chosen([*filter(self._is_copied, self._only_here)], "deny")

    def _chosen(self, changes: list[Acl], widening: str) -> list[Acl]:
        """The changes for the topics. One that widens rights brings along those that limit it."""
        if self.is_all:
            return changes
        wide = [one for one in changes if one.permission == widening and self._concerns(one)]
        return [
            one
            for one in changes
            if self._concerns(one)
            or (one.permission != widening and any(_overlap(one, other) for other in wide))
        ]

    def _is_copied(self, acl: Acl) -> bool:
        return memos.digest(acl) in self._copied

    @cached_property
    def _copied(self) -> set[str]:
        return memos.recall(self.settings, memos.ACLS)

    @cached_property
    def _only_there(self) -> list[Acl]:
        if self.source.acls is None or self.here.acls is None:
            return []
        return sorted(self.source.acls - self.here.acls)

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
        if deleted := [*filter(self._is_copied, self._only_there)]:
            yield Note(_acls("deleted here, and not copied again", deleted))
        own = [one for one in self._only_here if not self._is_copied(one)]
        if not self.follows:
            own = [one for one in own if one.permission == "allow" and self._concerns(one)]
        if own:
            # Once ACLs are copied, the memo tells this cluster's own from the revoked ones.
            yield (Note if self.follows else kind)(_acls("here, but not at the source", own))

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


def _overlap(first: Acl, second: Acl) -> bool:
    """Whether two ACLs may apply to the same user and resource."""

    def includes(wide: Acl, narrow: Acl) -> bool:
        if wide.pattern == "prefixed":
            return narrow.name.startswith(wide.name)
        return wide.name in {"*", narrow.name}

    principals = {first.principal, second.principal}
    return (
        first.resource_type == second.resource_type
        and (len(principals) == 1 or "User:*" in principals)
        and (includes(first, second) or includes(second, first))
    )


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
        # In between, nothing is allowed that neither the old rules nor the new ones allow.
        for created, deleted in (("deny", "allow"), ("allow", "deny")):
            for acls in _requests_of(granted, created):
                requests.security.create_acls(session.admin, acls)
                # Not earlier, or an ACL that was refused would count as deleted here.
                memos.update(session, link, memos.ACLS, add=acls)
            for acls in _requests_of(revoked, deleted):
                requests.security.delete_acls(session.admin, acls)
        # What neither cluster has any more is copied if the source grants it anew.
        known = {*(comparison.source.acls or ()), *(comparison.here.acls or ())}
        memos.retain(session, link, memos.ACLS, known - {*revoked})
    tense = "would be " if dry_run else ""
    if granted:
        yield Note(_acls(f"{tense}copied", granted))
    if revoked:
        yield Note(_acls(f"{tense}deleted, as at the source", revoked))
    if foreign:
        yield Problem(_acls("cannot be copied, because pabal lacks their operation", foreign))


def _requests_of(acls: Iterable[Acl], permission: str) -> Iterator[list[Acl]]:
    own = [one for one in acls if one.permission == permission]
    for first in range(0, len(own), _ACLS_IN_REQUEST):
        yield own[first : first + _ACLS_IN_REQUEST]


def inherited(settings: Changes, old: Session, back: Changes) -> dict[str, str | None]:
    """The changes that let the link ``back`` of ``old`` treat ACLs as the one with ``settings``."""
    if FOLLOWS_ACLS not in settings:
        return {}
    earlier = memos.recall(back, memos.ACLS)
    # What the old source revoked while it was the source does not count as deleted in a copy.
    if earlier and (present := read_access(old.admin).acls) is not None:
        earlier &= {*map(memos.digest, present)}
    copied = memos.recall(settings, memos.ACLS) | earlier
    choice = back.get(FOLLOWS_ACLS, settings[FOLLOWS_ACLS])
    return {FOLLOWS_ACLS: choice, **memos.storing(back, memos.ACLS, copied)}
