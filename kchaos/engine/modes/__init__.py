"""Other ways to drive the engine's stages: several clusters, alerting rules, a real etcd, state machines."""
