"""The waits of `pabal.Topic` and `pabal.Group`: their loop, and its form for asyncio."""
