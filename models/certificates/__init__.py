"""kubeadm's certificates: the table of them, and what they do to a simulated cluster when they end or are renewed."""
