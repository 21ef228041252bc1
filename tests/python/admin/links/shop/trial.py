"""Opens the shop, and runs a script in it."""

import traceback
from contextlib import ExitStack
from dataclasses import replace

from python.admin.links.shop.accounts import Accounts
from python.admin.links.shop.archive import Archive
from python.admin.links.shop.billing import Billing
from python.admin.links.shop.clicks import Clicks
from python.admin.links.shop.mailers import Mailers
from python.admin.links.shop.moves import Operator
from python.admin.links.shop.schemas import Schemas
from python.admin.links.shop.script import Script, Step
from python.admin.links.shop.sites import Sites, revive
from python.admin.links.shop.staff import Staff
from python.admin.links.shop.stock import Stock
from python.admin.links.shop.till import Till


class Shop:
    def __init__(self, sites: Sites) -> None:
        self._sites = sites
        schemas = Schemas(sites)
        till = Till(sites, schemas)
        self._parts = {
            **({"staff": Staff(sites)} if sites.setup.is_secured else {}),
            "schemas": schemas,
            "till": till,
            "clicks": Clicks(sites),
            "stock": Stock(sites),
            "billing": Billing(sites, till.orders),
            "mailers": Mailers(sites, till.mails),
            "accounts": Accounts(sites, till),
            "archive": Archive(sites, till),
        }
        self.operator = Operator(sites, [*till.logs, *self._parts.values()])

    def take(self, step: Step) -> None:
        action, *words = step.text.split()
        numbers = map(int, words)
        if step.actor == "operator":
            getattr(self.operator, action)(*numbers)
        elif step.actor in self._parts:
            getattr(self._parts[step.actor], action)(self._sites.home, *numbers)
        else:
            revive(self._sites.other)
            part = self._parts[step.actor.removeprefix("stray ")]
            getattr(part, action)(self._sites.other, *numbers)


def run(script: Script) -> str | None:
    """Returns None, or the first fault with pabal's reports and the steps that led to it."""
    with ExitStack() as stack:
        shop = Shop(Sites(script.setup, stack))
        for count, step in enumerate(script.steps, 1):
            try:
                shop.take(step)
            except Exception:
                taken = replace(script, steps=script.steps[:count])
                reports = "\n\n".join(shop.operator.reports[-4:])
                return f"{traceback.format_exc()}\nThe last reports:\n{reports}\n\nSteps:\n{taken}"
    return None
