"""A worker node: the kubelet, its container runtime, and the assumed behaviour of application containers.

It may import ``controllers``, ``client``, ``apiserver``, ``security`` and ``api``, but not ``network``, ``scheduler``
or ``cluster``.
"""
