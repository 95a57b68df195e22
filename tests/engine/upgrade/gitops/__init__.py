"""Compares kchaos with the real Flux and Argo CD. See docs/trust/deployers.md."""
