"""Adds up sales with aiokafka. The usual mistake: state that is kept over a rebalance."""

from contextlib import suppress

from aiokafka import AIOKafkaConsumer, ConsumerRebalanceListener, TopicPartition
from aiokafka.errors import CommitFailedError

SALES = TopicPartition("sales", 0)


class Totals(ConsumerRebalanceListener):
    """Keeps the total in memory, with the offset up to which it has added."""

    def __init__(self, servers: str, *, wrong: bool) -> None:
        self.wrong = wrong
        self.total = self.next_offset = 0
        self.consumer = AIOKafkaConsumer(
            bootstrap_servers=servers,
            group_id="totals",
            enable_auto_commit=False,
            auto_offset_reset="earliest",
        )

    def on_partitions_revoked(self, revoked: set[TopicPartition]) -> None:
        pass

    def on_partitions_assigned(self, assigned: set[TopicPartition]) -> None:
        # Reading begins at the committed offset, which may be behind the total.
        if not self.wrong:
            self.consumer.seek(SALES, self.next_offset)

    async def add_up(self, count: int) -> int:
        """Return the total of the first ``count`` sales."""
        self.consumer.subscribe([SALES.topic], listener=self)
        async with self.consumer:
            while self.next_offset < count:
                sale = await self.consumer.getone()
                self.total += int(sale.value)
                self.next_offset = sale.offset + 1
                with suppress(CommitFailedError):
                    await self.consumer.commit({SALES: self.next_offset})
        return self.total
