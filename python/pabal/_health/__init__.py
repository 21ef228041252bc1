"""What a cluster looks like from outside, as immutable values, and what is wrong with it.

The ``read_*`` functions only look: they join no group, commit nothing and create no topic. A broker
that does not answer, or a missing right, costs only its own part of a value, which says why.
"""
