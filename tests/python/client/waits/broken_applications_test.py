"""Each assertion of the manual holds for its application, and fails once that is broken."""

import re
import sys
from typing import Any

import pytest

from pabal import Cluster
from pabal.pytest_plugin import TopicFactory
from support.manual import read_page

PAGE = read_page("guides/testing")
(BILLING,) = re.findall(r'(?s)title="billing.py"\n(.*?)```', PAGE)
ASSERTIONS = re.findall(r"(?m)^\| `((?:bills|group)\..*?)` \|", PAGE)

# The text to replace in the application, its replacement, and the assertion that notices.
MISTAKES = [
    ("producer.produce(", "if order.offset(): producer.produce(", "bills.wait_for(2)"),
    ("3 *", "4 *", 'bills.wait_for(where="total == 6")'),
    ("producer.prod", "for _ in 1, 2: producer.prod", 'bills.assert_count(2, after="billing")'),
    ('["orders"]', '["returns"]', 'group.wait_until_listening("orders")'),
    ("consumer.commit(order)", "", "group.wait_until_committed()"),
]


def test_each_assertion_has_a_mistake() -> None:
    assert [assertion for _, _, assertion in MISTAKES] == ASSERTIONS


@pytest.mark.pabal_cluster(fresh=True)
@pytest.mark.parametrize(("right", "wrong", "noticing"), [("", "", None), *MISTAKES])
def test_an_assertion_notices(
    pabal_cluster: Cluster,
    pabal_topic_factory: TopicFactory,
    pabal_application: Any,
    right: str,
    wrong: str,
    noticing: str | None,
) -> None:
    orders, returns, bills = map(pabal_topic_factory, ("orders", "returns", "bills"))
    group = pabal_cluster.group("billing")
    program = BILLING.replace(right, wrong) + "    print('handled', order.offset(), flush=True)"
    application = pabal_application([sys.executable, "-c", program])
    group.wait_until_listening()
    for topic in (orders, returns):
        topic.write([{"cups": 1}, {"cups": 2}])
    # Once the application has finished, a longer wait would change nothing.
    pabal_cluster.wait_until(lambda: "handled 1" in application.output)
    if "commit(" in program:
        group.wait_until_committed()

    def check(assertion: str, timeout: float) -> None:
        call = f"{assertion[:-1]}, timeout={timeout})".replace("(, ", "(")
        eval(call, {"bills": bills, "group": group})

    if noticing is None:
        for assertion in ASSERTIONS:
            check(assertion, 30)
    else:
        with pytest.raises(AssertionError, match=r"it has|no member has|has no commit"):
            check(noticing, 0)
