"""The cluster network: kube-proxy, iptables, the overlay, NetworkPolicies, DNS and simulated client traffic.

It may import ``controllers``, ``client``, ``apiserver``, ``security`` and ``api``, but not ``node``, ``scheduler`` or
``cluster``.
"""
