"""The producer, blocking and for asyncio, and its parts."""
