"""The command line ``pabal``."""
