"""Members of share groups with given names, for tests of the admin client and the commands."""

import base64
import uuid
from contextlib import closing, contextmanager
from types import SimpleNamespace

import pabal
from support.clients_world import fresh
from support.share_member import ACCEPT, RECORD_LIMIT, RELEASE, ShareMember
from support.wire import Wire
from support.wire_requests import settled


@contextmanager
def worker(servers, group, name, *topics):
    """Yields a member that has all partitions of these topics, and fetches from the first topic."""
    with pabal.Admin(servers) as admin:
        described = [admin.describe_topic(topic) for topic in topics]
    topic_id = str(uuid.UUID(bytes=base64.urlsafe_b64decode(f"{described[0].id}==")))
    with Wire(int(servers.rpartition(":")[2])) as wire:
        settled(wire, "find_coordinator", 2, key=group, key_type=0)
        place = SimpleNamespace(wire=wire, id=group, topic=topics[0], topic_id=topic_id)
        member = ShareMember(place, name, 2)
        with closing(member.wire):
            member.join(subscribed_topic_names=topics)
            member.settle(sum(len(one.partitions) for one in described))
            yield member


def take(member, count):
    """Acquires so many records, and returns first offset, last offset and delivery count."""
    return member.take(max_records=count, **RECORD_LIMIT)[0]["acquired"]


@contextmanager
def busy_group(servers):
    """Yields the name of a new group and of its topic, and the group's only member.

    The topic has ten records: 0 and 3 are accepted, 1 is in its second try, 2 waits for that, and
    4 and 5 are in their first.
    """
    name = fresh("jobs")
    with pabal.Admin(servers) as admin, pabal.Producer(servers) as producer:
        admin.create_topic(name)
        producer.send_many(name, [b"job"] * 10).result()
        admin.alter_group_offsets(name, {(name, 0): 0}, share=True)
    with worker(servers, name, "first", name) as member:
        assert take(member, 6) == [[0, 5, 1]]
        assert member.acknowledge((0, 0, ACCEPT), (3, 3, ACCEPT)) == []
        # Kafka stores the new start offset only with this next change.
        assert member.acknowledge((1, 2, RELEASE)) == []
        assert take(member, 1) == [[1, 1, 2]]
        yield name, member
