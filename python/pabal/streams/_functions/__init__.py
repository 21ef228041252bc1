"""The user's functions as steps, and the runners that call them for a batch."""
