"""State that is written once and then left alone, so that no running client can hide its loss."""

from unittest.mock import patch

from support import ledger

COMPACTED = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0}


class History:
    """Topics, settings, users and offsets, and librdkafka's transactions on a compacted topic."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._admin = cluster.admin
        self._names = []
        cluster.create_topic("prices", COMPACTED)
        for topic in ("__consumer_offsets", "__transaction_state"):
            self._admin.alter_configs("topic", topic, COMPACTED | {"segment.ms": 10_000})
        with patch.dict(ledger.CLIENT, cluster.logins.for_librdkafka("admin")):
            self._prices = ledger.Ledger(cluster.bootstrap_servers, "prices", 3, transactional=True)

    def extend(self):
        """Adds a topic, a group and a user of one name, and deletes the topic before the last."""
        number = len(self._names)
        name = f"step-{number:02}"
        self._admin.create_topic(name, 1, 3, config={"retention.bytes": 1000 + number})
        self._admin.alter_group_offsets(name, {("prices", 0): number})
        self._cluster.logins.add_user(self._admin, name)
        if number >= 2:
            self._admin.delete_topic(self._names[-2])
        self._prices.write(["tea", name, f"{name}-sale"])
        self._prices.write(["tea", name], aborts=True)
        self._prices.write([], deleted=[f"{earlier}-sale" for earlier in self._names[-1:]])
        self._names.append(name)

    def verify(self):
        self._cluster.until(lambda: _topics(self._admin) == self._names[-2:], "wrong topics")
        for number, name in enumerate(self._names):
            assert self._admin.list_group_offsets(name) == {("prices", 0): number}
        for name in self._names[-2:]:
            setting = self._admin.describe_configs("topic", name)["retention.bytes"]
            assert int(setting.value) == 1000 + self._names.index(name)
            if self._cluster.layout.secured:
                with self._cluster.admin_as(name) as user:
                    assert user.list_topics() == [name]
        for found, written in zip(self._prices.read(), self._prices.expected, strict=True):
            assert set(found) <= set(written)
            assert _latest(found) == _latest(written)

    def await_compaction(self):
        """Waits until the present leaders have removed a record that they wrote themselves."""
        self._prices.write(["tea"])
        outdated = {written[-1] for written in self._prices.expected}

        def is_compacted():
            self._prices.write(["tea"])
            return all(map(outdated.isdisjoint, self._prices.read()))

        self._cluster.until(is_compacted, "prices is not compacted")


def _topics(admin):
    return sorted(name for name in admin.list_topics() if name.startswith("step-"))


def _latest(records):
    return {key: value for _, key, value in records}
