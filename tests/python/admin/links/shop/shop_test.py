"""One seed of the shop. ``python -m python.admin.links.shop`` runs more, also on three brokers."""

import pytest

from python.admin.links.shop.script import STRAY_WORK, UPKEEP, WORK, Script, Setup, script_of
from python.admin.links.shop.trial import run
from support.seed import SEED


@pytest.mark.slow
@pytest.mark.parametrize("is_secured", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_a_planned_move_loses_nothing_and_a_fail_over_reports_all_differences(
    is_secured: bool,
) -> None:
    fault = run(script_of(SEED, Setup(is_secured=is_secured)))
    assert fault is None, f"seed {SEED}: {fault}"


def test_a_script_has_every_action_and_can_be_read_back() -> None:
    script = script_of(1, Setup())
    assert Script.parse(str(script)) == script
    assert all(action.removesuffix("{}") in str(script) for action in WORK + STRAY_WORK + UPKEEP)
