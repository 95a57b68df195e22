"""The result of `kchaos verify`, for the terminal and as a page."""
