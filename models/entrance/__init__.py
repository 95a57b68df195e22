"""The way in: load balancers, node ports, Ingress and Gateway API."""
