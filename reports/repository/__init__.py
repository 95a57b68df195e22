"""The result of `kchaos run --all` in a terminal, and in each format of ``-o``."""
