"""`kchaos etcd auth`: a state machine over a real etcd's users and roles."""
