"""Tests of `kchaos verify`."""
