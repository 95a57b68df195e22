"""`kchaos etcd` and its subcommands: campaigns against real and simulated members."""
