"""A renewal that reaches the coordinator late undoes no commit and no transaction."""

import socket
import struct
import threading
from contextlib import suppress

import pytest

import pabal
from pabal._base.local_clusters import clock_advances
from pabal._client.consuming.consumer import OffsetAndMetadata, poller_of
from support.clients_world import PATIENCE, eventually, fresh, read
from support.port_forward import PortForward

OFFSET_COMMIT = struct.pack(">h", 8)
MARK = b"pabal.renewal/"
STATIC_LEAVE = struct.pack(">i", -2) + b"\x05till"  # The epoch and instance id of that heartbeat.
MEMBERS = {
    "consumer": {"group_protocol": "consumer"},
    "classic": {"group_protocol": "classic"},
    "static consumer": {"group_protocol": "consumer", "group_instance_id": "till"},
    "static classic": {"group_protocol": "classic", "group_instance_id": "till"},
}


def frames(connection):
    with connection.makefile("rb") as stream:
        while size := stream.read(4):
            yield size + stream.read(int.from_bytes(size, "big"))


class Relay(PortForward):
    """Leads to one broker. It can keep a commit, and deliver it later.

    It then closes the commit's connection, or with `stalls` leaves it open and silent.
    """

    def __init__(self, target):
        super().__init__(target)
        host, port = target.split(":")
        self._broker = host, int(port)
        self.should_keep, self.kept = None, None
        self.drops_leaves = self.stalls = False

    def deliver(self):
        with socket.create_connection(self._broker, PATIENCE) as broker:
            broker.sendall(self.kept)
            next(frames(broker))

    def finish_request(self, request, _address):
        with suppress(OSError), socket.create_connection(self._broker) as broker:
            threading.Thread(target=self._pass_responses, args=(broker, request)).start()
            with suppress(OSError):
                for frame in (requests := frames(request)):
                    if frame[4:6] == OFFSET_COMMIT and self.should_keep and self.should_keep(frame):
                        self.should_keep, self.kept = None, frame
                        if self.stalls:
                            list(requests)
                        break
                    if self.drops_leaves and STATIC_LEAVE in frame:
                        break
                    broker.sendall(frame)
            broker.shutdown(socket.SHUT_RDWR)

    def _pass_responses(self, broker, client):
        advertised, own = (
            host.encode() + struct.pack(">i", port)
            for host, port in (self._broker, self.server_address)
        )
        with suppress(OSError):
            for frame in frames(broker):
                client.sendall(frame.replace(advertised, own))


class Shop:
    """A topic of seven records, and a group that has committed two of them."""

    def __init__(self, cluster, relay):
        self.cluster, self.relay = cluster, relay
        topic = cluster.create_topic(fresh(), partitions=1)
        topic.write(["tea"] * 7)
        self.name, self.partition = topic.name, (topic.name, 0)
        cluster.group(self.name).reset(topic, to=2)

    def reader(self, kind, **settings):
        """Returns a consumer that has taken all records, and committed none."""
        settings |= MEMBERS.get(kind, {}) | {"group": self.name, "enable_auto_commit": False}
        consumer = pabal.Consumer(self.relay.address, **settings)
        if kind == "assign":
            consumer.assign([self.partition])
        else:
            consumer.subscribe(self.name)
        assert len(read(consumer, 5)) == 5
        return consumer

    def impatient_reader(self, kind, **settings):
        """Returns a reader whose delayed renewal times out."""
        self.relay.stalls = True
        return self.reader(kind, request_timeout_ms=2000, **settings)

    def renew(self, consumer):
        clock_advances.add(125)
        assert consumer.poll() == []
        with poller_of(consumer).renewals.suspended(PATIENCE):
            pass

    def delay_renewal(self, consumer, should_keep=bool):
        self.relay.should_keep = should_keep
        clock_advances.add(125)  # The cluster's own clock would also end the member's session.
        assert consumer.poll() == []
        eventually(lambda: self.relay.kept)

    def commit(self, consumer, way, offset=7):
        if way == "commit":
            return consumer.commit({self.partition: offset})
        with self.cluster.producer(transactional_id=self.name) as producer, producer.transaction():
            return producer.send_offsets(consumer, {self.partition: offset})

    def stored(self):
        with self.cluster.consumer(group=self.name, isolation_level="read_committed") as observer:
            return observer.committed(self.partition)


@pytest.fixture
def shop(cluster):
    with Relay(cluster.bootstrap_servers) as relay:
        yield Shop(cluster, relay)


@pytest.mark.parametrize("way", ["commit", "transaction"])
@pytest.mark.parametrize("kind", [*MEMBERS, "assign"])
def test_a_later_commit_stays(shop, kind, way):
    with shop.reader(kind) as consumer:
        shop.delay_renewal(consumer)
        for offset in 7, 1:  # A program may also go back.
            shop.commit(consumer, way, offset)
            shop.relay.deliver()
            assert shop.stored().offset == offset
    shop.relay.deliver()
    assert shop.stored().offset == 1


@pytest.mark.parametrize("kind", ["consumer", "classic", "assign"])
def test_a_transaction_that_is_open_on_its_arrival_stays(shop, kind):
    with shop.reader(kind) as consumer, shop.cluster.producer(transactional_id="till") as producer:
        shop.delay_renewal(consumer)
        with producer.transaction():
            producer.send_offsets(consumer)
            shop.relay.deliver()
        assert shop.stored().offset == 7


def test_later_metadata_for_the_same_offset_stays(shop):
    with shop.reader("consumer") as consumer:
        shop.delay_renewal(consumer)
        consumer.commit({shop.partition: OffsetAndMetadata(2, "half")})
        shop.relay.deliver()
    assert shop.stored() == OffsetAndMetadata(2, "half")


def test_the_commits_of_other_clients_stay(shop, caplog):
    with shop.impatient_reader("assign") as watcher:
        shop.delay_renewal(watcher)
        watcher.commit({shop.partition: 2})  # It waits for the end of the renewal.
    assert "can undo a later commit if it still arrives" in caplog.text
    shop.cluster.group(shop.name).reset(shop.name, to="earliest")
    shop.relay.deliver()
    assert shop.stored().offset == 0


@pytest.mark.parametrize("way", ["commit", "transaction"])
@pytest.mark.parametrize("kind", MEMBERS)
def test_a_member_changes_its_id_where_renewals_are_plain_commits(servers, cluster, kind, way):
    lost = []
    with pabal.Cluster.connect(servers) as connected, Relay(servers) as relay:
        shop = Shop(connected, relay)
        if servers == cluster.bootstrap_servers:  # Kafka answers a marked renewal like this.
            cluster.fail("OffsetCommit", error="UnknownMemberId", group=shop.name, times=1)
        with shop.impatient_reader(kind, on_lost=lost.extend) as consumer:
            shop.delay_renewal(consumer, lambda frame: MARK not in frame)
            with pytest.raises(pabal.errors.UnknownMemberIdError):
                shop.commit(consumer, way)
            assert (len(read(consumer, 5)), lost) == (5, [shop.partition])
            shop.commit(consumer, way)
            relay.deliver()
            assert shop.stored().offset == 7


@pytest.mark.parametrize("way", ["commit", "transaction"])
@pytest.mark.parametrize("kind", [*MEMBERS, "assign"])
def test_a_closed_connection_costs_a_consumer_nothing(servers, cluster, kind, way, caplog):
    lost = []
    with pabal.Cluster.connect(servers) as connected, Relay(servers) as relay:
        shop = Shop(connected, relay)
        if servers == cluster.bootstrap_servers and kind != "assign":
            cluster.fail("OffsetCommit", error="UnknownMemberId", group=shop.name, times=1)
        with shop.reader(kind, on_lost=lost.extend) as consumer:
            member_id = consumer.member_id
            shop.delay_renewal(consumer, lambda frame: kind == "assign" or MARK not in frame)
            shop.commit(consumer, way)
            assert (consumer.poll(), lost, consumer.member_id) == ([], [], member_id)
            assert shop.stored().offset == 7
    assert "renewal" not in caplog.text


@pytest.mark.parametrize("kind", ["consumer", "classic"])
def test_renewals_are_marked_again_on_a_new_connection(shop, cluster, kind):
    commits = []
    cluster.fail("OffsetCommit", error="UnknownMemberId", group=shop.name, times=1)
    with shop.reader(kind, client_id=shop.name) as consumer:
        shop.relay.should_keep = commits.append
        for _ in range(2):
            shop.renew(consumer)
        cluster.disconnect(client_id=shop.name)  # As when the broker is upgraded.
        assert consumer.committed(shop.partition).offset == 2
        for _ in range(2):
            shop.renew(consumer)
        assert [MARK in frame for frame in commits] == [True, False, False, True, True]


def test_a_static_member_that_cannot_leave_waits_until_its_old_id_expires():
    def refusal_count():
        heartbeats = cluster.requests("ConsumerGroupHeartbeat")
        return sum(sent.outcome == "UnreleasedInstanceId" for sent in heartbeats)

    with pabal.Cluster() as cluster, Relay(cluster.bootstrap_servers) as relay:
        shop = Shop(cluster, relay)
        cluster.fail("OffsetCommit", error="UnknownMemberId", group=shop.name, times=1)
        with shop.impatient_reader("static consumer", retry_backoff_max_ms=100) as consumer:
            (old,) = cluster.group(shop.name).members
            relay.drops_leaves = True
            shop.delay_renewal(consumer, lambda frame: MARK not in frame)
            # The old id still has the instance id, and no poll may raise the refusals.
            eventually(lambda: consumer.poll() == [] and refusal_count() > 1)
            relay.drops_leaves = False
            cluster.clock.advance(minutes=1)
            assert len(read(consumer, 5)) == 5
            (new,) = cluster.group(shop.name).members
            assert new.id != old.id


def test_a_member_keeps_its_partitions_if_the_coordinator_answers_with_a_time_out(shop, cluster):
    lost = []
    cluster.fail("OffsetCommit", error="UnknownMemberId", group=shop.name, times=1)
    with shop.reader("classic", on_lost=lost.extend) as consumer:
        for _ in range(2):  # The first renewal finds out that plain commits are needed.
            clock_advances.add(125)
            assert consumer.poll() == []
            with poller_of(consumer).renewals.suspended(PATIENCE):
                cluster.fail("OffsetCommit", error="RequestTimedOut", group=shop.name, times=1)
        shop.commit(consumer, "commit")
        assert (consumer.poll(), lost) == ([], [])


@pytest.mark.parametrize("kind", [*MEMBERS, "assign"])
def test_every_broker_accepts_the_renewals(servers, kind, caplog):
    commits = []
    with (
        pabal.Cluster.connect(servers) as connected,
        Relay(servers) as relay,
        (shop := Shop(connected, relay)).reader(kind) as consumer,
    ):
        relay.should_keep = commits.append
        for _ in range(3):  # So many failures cause a warning.
            shop.renew(consumer)
    assert len(commits) in (3, 4)  # Kafka refuses only the first marked renewal of a member.
    assert "renew" not in caplog.text
