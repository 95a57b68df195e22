"""The endpoint behind `kchaos inject`, and how its faults are written."""
