"""In format 1, a row that no step had changed was under way as the value of its record."""

from dataclasses import dataclass

import pabal
from system.upgrade.application.stored import records

TOPIC = "shop-orders-unique-id-repartition"
# What 140ec31 wrote to that topic for {"id": 7} and {"id": 8, "item": "jam"}.
RECORD = bytes.fromhex(
    "02000442adbebe01041008af660c03a0bbf2bad9e8b10603d00f3847adf40c03a0bbf2bad9e8b10603d00f7626ec7f"
    "0805066f72646572739076d81a020500ee9338a1040300030289f572d402050075f236212503097b226964223a2037"
    "7d03187b226964223a20382c20226974656d223a20226a616d227d6c67f20e04030e0302"
)


@dataclass
class Order:
    id: int
    item: str = "tea"


def test_such_rows_get_their_columns():
    shop = pabal.Streams("shop")
    shop.stream("orders", Order).unique("id", within=3600).to("once")
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        shop.run(cluster, until="end")
        with cluster.producer() as producer:
            producer.send(TOPIC, RECORD)
            producer.send("orders", '{"id": 9}')
        shop.run(cluster, until="end")
        assert sorted(record.value for record in records(cluster, "once")["once"]) == [
            b'{"id":7,"item":"tea"}',
            b'{"id":8,"item":"jam"}',
            b'{"id":9,"item":"tea"}',
        ]
