"""The comparison of the tables of database sources with their copies in table sinks."""
