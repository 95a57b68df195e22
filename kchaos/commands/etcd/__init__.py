"""`kchaos etcd` and its subcommands."""
