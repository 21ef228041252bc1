"""The examples at the end of a command's help. The tests run them in this order."""

__all__ = ["EXAMPLES"]

EXAMPLES: dict[str, tuple[str, ...]] = {
    "pabal cluster up": (
        "pabal cluster up  # one broker, at localhost:9092",
        "pabal cluster up shop --brokers 3 --port 0 --topic orders:6",
    ),
    "pabal cluster down": (
        "pabal cluster down",
        "pabal cluster down shop --delete  # also delete its data",
    ),
    "pabal run": ("pabal run --topic orders:6 -- python app.py",),
    "pabal topic create": (
        "pabal topic create orders --partitions 3 --retention 7d",
        "pabal topic create prices --config cleanup.policy=compact",
    ),
    "pabal topic list": ("pabal topic list -b localhost:9092",),
    "pabal topic describe": ("pabal topic describe orders",),
    "pabal topic alter": ("pabal topic alter orders --partitions 6",),
    "pabal produce": (
        "echo '{\"cups\": 2}' | pabal produce orders",
        "echo 'tea:3.50' | pabal produce prices --key-separator :",
        "echo '{\"id\": 7}' | pabal produce orders --key id -H source=till",
        "pabal produce orders orders.csv --format csv --key guest",
    ),
    "pabal consume": (
        "pabal consume orders  # from the first record to the end",
        "pabal consume orders --follow  # then wait for new records",
        "pabal consume orders --since 1h --where 'cups > 1'",
        "pabal consume prices --format '{key} {value}'",
        "pabal consume orders --group billing --limit 10",
    ),
    "pabal group describe": ("pabal group describe billing",),
    "pabal group reset": (
        "pabal group reset billing --to earliest",
        "pabal group reset billing orders --to 1h --dry-run",
    ),
    "pabal config set": ("pabal config set topic orders retention.ms=1d max.message.bytes=5MB",),
    "pabal config get": ("pabal config get topic orders retention.ms",),
    "pabal cluster check": ("pabal cluster check --json",),
    "pabal topic clear": ("pabal topic clear orders",),
    "pabal topic delete": ("pabal topic delete orders prices",),
}
