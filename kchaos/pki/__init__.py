"""Real keys and certificates: making them as kubeadm does, and verifying those of clients."""
