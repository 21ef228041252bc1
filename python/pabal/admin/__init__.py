"""The administrator's client: topics, settings, records, groups, security and the cluster."""
