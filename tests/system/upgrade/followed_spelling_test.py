"""A sample of the spelling of keys that a program or a file source stores."""

import json

import pabal
from pabal._keys.spelling import Spelling
from pabal.streams import col

SAMPLE = (
    '{"form": "object", "names": ["shop", "id"], "kinds": ["text", "integer"], "is_spaced": true, '
    '"around": ["", ""], "size_bytes": 0}'
)


def test_the_sample_spells_a_key():
    spelling = Spelling.restored(json.loads(SAMPLE))
    assert spelling({"id": "7", "shop": 1}) == b'{"shop": "1", "id": 7}'


def test_a_program_goes_on_with_its_stored_spelling():
    with pabal.Cluster() as cluster:
        cluster.create_topic("sales").write({"id": 7, "shop": "a"})
        listing = cluster.create_topic("shop-program", partitions=2, compact=True)
        listing.write([SAMPLE.encode()], keys=[b"spelling/counts"], partition=0)
        program = cluster.streams("shop", application_server="off")
        program.stream("sales").group_by("id", "shop").agg(n=col("id").len()).to("counts")
        program.run(until="end")
        with cluster.consumer() as consumer:
            consumer.assign([("counts", 0)])
            consumer.seek_to_beginning()
            assert [record.key for record in consumer.read()] == [b'{"shop": "a", "id": 7}']
