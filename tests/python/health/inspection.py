"""Short ways to read a cluster, and to fill it."""

from pabal._health.findings import check_cluster
from pabal._health.groups import read_groups
from pabal._health.layout import read_layout

WAIT = 20


def layout_of(admin):
    return read_layout(admin, WAIT, controller_wait=WAIT)


def groups_of(admin, previous=None):
    return read_groups(admin, layout_of(admin), WAIT, previous)


def lag_of(admin, group):
    return groups_of(admin).groups[group].lag


def findings(admin):
    """By their checks. The disk of the machine that runs the tests may be full."""
    return {one.check: one for one in check_cluster(admin, WAIT) if one.check != "disk-full"}


def write_transactions(producer, topic):
    """Offsets 0 to 2 are committed, 4 and 5 are aborted, and 3 and 6 are markers."""
    with producer.transaction():
        producer.send_many(topic, [b"tea"] * 3, partition=0).result()
    producer.begin_transaction()
    producer.send_many(topic, [b"salt"] * 2, partition=0).result()
    producer.abort_transaction()
