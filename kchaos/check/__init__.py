"""The types for properties, monitors, verdicts and findings. The properties are in `kchaos.properties`.

It may import `history`, `nemesis` and the layers below them, but not the models.
"""
