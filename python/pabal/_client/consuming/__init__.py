"""The consumer, blocking and for asyncio, and its parts."""
