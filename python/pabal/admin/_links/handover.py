"""Takes the ACLs along in a switch, and names what stays at the source."""

from collections.abc import Iterator

from pabal._base.real_time import monotonic
from pabal.admin._links import steps
from pabal.admin._links.access import AccessComparison, copy_acls
from pabal.admin._links.coverage import Coverage
from pabal.admin._links.inventory import Inventory, read_access, read_inventory
from pabal.admin._links.programs import uncopied_state
from pabal.admin._links.services import check_services
from pabal.admin._links.session import named
from pabal.admin._links.switch import Note, Problem, Remark, Switch, texts_of

__all__ = ["hand_over", "left_behind"]

_FAIL_OVER_SECONDS = 2.0  # How long a fail-over waits for a source that has just answered.


def hand_over(switch: Switch, began: float) -> list[Remark]:
    """Go by what the source had after ``began``, or else by the brokers' last reading of it."""

    def compare_with_the_source(switch: Switch) -> Iterator[Remark]:
        here, link = switch.here, switch.link
        patience = here.left if switch.is_planned or switch.is_dry_run else _FAIL_OVER_SECONDS
        is_heard = switch.found.has_heard(link, began)
        inventory = read_inventory(here.admin, link, patience if is_heard else 0, began)
        coverage = _coverage(switch, inventory)
        yield from _of_topics_and_groups(switch, coverage)
        yield from _of_access(switch, coverage)

    return steps.attempt([compare_with_the_source], switch)


def left_behind(switch: Switch) -> tuple[str, ...]:
    """Return what a promotion would leave at the source, of topics and offsets."""

    def compare_with_the_source(switch: Switch) -> Iterator[Remark]:
        inventory = read_inventory(switch.here.admin, switch.link, switch.here.left, monotonic())
        if not inventory.is_fresh:
            yield Problem("the source's topics and groups are unknown, because it does not answer")
        yield from _of_topics_and_groups(switch, _coverage(switch, inventory))
        yield from uncopied_state(switch, inventory.topics)
        for one in switch.found.findings.get(switch.link, ()):
            if one.subject == "group" and one.text.startswith("the link cannot read it"):
                yield Problem(str(one))

    return texts_of(steps.attempt([compare_with_the_source, check_services], switch), Problem)


def _coverage(switch: Switch, inventory: Inventory) -> Coverage:
    here, link, chosen = switch.here, switch.link, None if switch.is_all else switch.topics
    source = switch.source.admin if switch.source else None
    return Coverage(here.admin, link, here.link(link), switch.found, inventory, chosen, source)


def _of_topics_and_groups(switch: Switch, coverage: Coverage) -> Iterator[Remark]:
    yield from coverage.of_topics()
    if switch.is_all and (others := coverage.unwanted_topics()):
        yield Note(f"the link leaves out {named('topic', others)} of the source")
    for one in switch.found.findings.get(switch.link, ()):
        if (one.subject, one.kind) == ("topic", "note") and one.name in switch.topics:
            yield Note(str(one))
    yield from coverage.of_groups(is_switching=True)
    if not switch.is_planned and (groups := coverage.copied_groups()):
        yield Note(f"{named('group', groups)} may read again what was read since the last copy")
    yield from coverage.of_scope()


def _of_access(switch: Switch, coverage: Coverage) -> Iterator[Remark]:
    inventory = coverage.inventory
    access = inventory.access
    if switch.source and access.unknown:
        # The operator may have more rights at the source than the link's user.
        access = min(access, read_access(switch.source.admin), key=lambda one: len(one.unknown))
    comparison = coverage.access(access)
    if not inventory.is_fresh and access is inventory.access:
        yield _outdated(inventory, comparison)
        if inventory.as_of is None:
            return
    yield from comparison.remarks(with_changes=False)
    if shared := access.users & comparison.here.users:
        yield Note(
            f"passwords and delegation tokens are not copied: check that {named('user', shared)} "
            "can log in here"
        )
    if comparison.follows and "ACLs" not in {*access.unknown, *comparison.here.unknown}:
        yield from copy_acls(switch.here, switch.link, comparison, dry_run=switch.is_dry_run)


def _outdated(inventory: Inventory, comparison: AccessComparison) -> Remark:
    when = f"as of {inventory.as_of:%Y-%m-%d %H:%M:%S}" if inventory.as_of else "unknown"
    text = f"the source's topics, groups, ACLs, users and quotas are {when}"
    if comparison.follows:
        return Problem(f"{text}: what it has revoked since may still be allowed here")
    return Note(text)
