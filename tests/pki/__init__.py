"""Tests of kchaos.pki."""
