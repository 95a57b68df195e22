"""The result of `kchaos operator`, and the story of each finding."""
