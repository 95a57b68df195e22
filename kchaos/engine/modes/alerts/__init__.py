"""`kchaos run --rules`: writes the series of each failure, and has Prometheus evaluate alerting rules on them."""
