"""Connects to other people's servers: TLS, proxies and kubeconfigs."""
