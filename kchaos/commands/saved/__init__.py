"""The commands that read saved files: `kchaos replay`, `explain`, `shrink` and `report`."""
