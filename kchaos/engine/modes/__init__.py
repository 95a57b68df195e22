"""Other ways to drive the engine: several clusters, alerting rules, a real etcd, state machines, chart values."""
