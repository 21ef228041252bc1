"""Spreads replicas and leaders over brokers and racks, on pabal and on Apache Kafka.

`pabal.Cluster.balance` and ``pabal balance`` are built on this.
"""

from pabal.admin._balancing import Load, Move, Plan, Progress, cancel_moves, plan_balance

__all__ = ["Load", "Move", "Plan", "Progress", "cancel_moves", "plan_balance"]
