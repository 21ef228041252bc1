"""The accounts: an exactly-once program that adds the orders up, and passes them on."""

from collections import Counter

import pabal
from pabal.admin._links import FailOver
from pabal.streams import col
from python.admin.links.shop.part import require_none
from python.admin.links.shop.readers import Reader
from python.admin.links.shop.sites import PATIENCE, Sites, records
from python.admin.links.shop.till import Order, Till, id_of, ids_in, orders_in


class Accounts(Reader):
    """Each cluster has a folder for the program's state, which stays there through all moves."""

    name = "accounts"

    def __init__(self, sites: Sites, till: Till) -> None:
        super().__init__()
        self._sites = sites
        self._till = till
        self._orders = till.orders
        self._program = pabal.Streams(self.name)
        stream = self._program.stream("orders", Order)
        stream.group_by("customer").agg(total=col("amount").sum()).table("totals")
        stream.filter(col("amount") > 0).to("payouts")
        # How often each order counted after the last run. A reported error stays for good.
        self._counts = {"sums": Counter(), "payouts": Counter()}
        self._seen: set[int] = set()

    def _run(self, cluster: pabal.Cluster) -> dict[str, Counter[int]]:
        folder = self._sites.folder / cluster.cluster_id
        with self._program.start(cluster, state_dir=folder, application_server="off") as running:
            running.wait_until_caught_up(PATIENCE)
            rows = running.table("totals").scan().to_pylist()
        return {
            "sums": Counter(
                one for row in rows for one in orders_in(row["customer"], row["total"])
            ),
            "payouts": Counter(id_of(one.value) for one in records(cluster, "payouts")),
        }

    def catch_up(self, cluster: pabal.Cluster) -> None:
        self._till.commit(cluster)  # Catching up waits for open transactions.
        new = ids_in(self._orders) - self._seen
        lost = self._seen - ids_in(self._orders)
        results = self._run(cluster)
        for result, found in results.items():
            wanted = self._counts[result] + Counter(new)
            for order in lost:
                del wanted[order]
            wrong = {one for one in found + wanted if found[one] != wanted[one]} - self.excused
            require_none(
                [f"order {one} counts {found[one]} times" for one in wrong],
                f"no report has said that the {result} are wrong",
            )
        self.recent |= new | lost | self.excused
        self._counts, self._seen, self.excused = results, ids_in(self._orders), set()

    def failed_over(self, report: FailOver) -> None:
        # The report names each program, but has no problem for one that goes on exactly.
        if any(problem.startswith(f"program {self.name}:") for problem in report.problems):
            self.excused |= self.recent

    def audit(self) -> None:
        self.catch_up(self._sites.home)
