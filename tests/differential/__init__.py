"""Newly generated requests, sent to a real kube-apiserver and to kchaos's."""
