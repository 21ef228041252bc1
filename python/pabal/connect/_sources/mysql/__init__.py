"""The source for MySQL and MariaDB.

It reads the binary log itself. The library mysql-replication reconnects unasked, skips events that
it does not know, and changes some values (an empty SET, the year 0), all of which break exactness.
"""
