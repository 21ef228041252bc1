"""Spreads replicas and leaders over brokers and racks, on pabal and on Apache Kafka.

`pabal.Cluster.balance` and ``pabal balance`` are built on this.
"""

lazy from pabal.admin._balancing.mover import Move, Progress
lazy from pabal.admin._balancing.plan import Load, Plan, cancel_moves, plan_balance

__all__ = ["Load", "Move", "Plan", "Progress", "cancel_moves", "plan_balance"]
