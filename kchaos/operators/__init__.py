"""`kchaos operator`: runs somebody's controller on a served cluster, without faults and then with one at a time."""
