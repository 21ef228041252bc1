"""Little traffic on many partitions, as in most real clusters.

``cells`` lists and runs the cells, and ``traffic`` measures one of them on one cluster. The clients
are ``programs.py`` and ``Readers.java``, each in a process of its own.
"""
