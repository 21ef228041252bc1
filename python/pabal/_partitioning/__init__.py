"""Where keys lie in partitions: the parts that `pabal.explore`, topics and the console share."""
