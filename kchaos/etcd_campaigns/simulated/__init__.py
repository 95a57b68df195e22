"""A simulated etcd alone, under generated requests and faults: `kchaos etcd --backend simulated`."""
