"""The lowest layer: arguments, time, text, processes and the encoding of messages."""
