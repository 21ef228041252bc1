"""The error after which a record is not tried again."""


class FinalError(Exception):
    """An error that another try would not change, such as a declined payment.

    Raise it, or a subclass, in the function of a service or a queue, or in a sink's ``write``. The
    record then becomes a dead letter without further tries. A service without dead letters stops.

    Examples
    --------
    >>> import pabal
    >>> def charge(order):
    ...     raise pabal.FinalError("the card was declined")
    >>> _ = cluster.create_topic("orders").write(["tea"])
    >>> with cluster.consumer("orders", group="billing") as orders:
    ...     orders.run(charge, tries=4, dead_letters=True, until_empty=True)
    >>> cluster.topic("dlq.billing").read().values
    ['tea']
    """

    __module__ = "pabal"
