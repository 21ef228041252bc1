"""Stream processing beside Kafka Streams, Quix Streams and Bytewax.

benchmarks/RESULTS.md describes the method. The programs that are measured are in
``applications``; each runs in a process of its own.
"""
