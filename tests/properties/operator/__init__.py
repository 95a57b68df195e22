"""Tests of the oracles for a controller under test."""
