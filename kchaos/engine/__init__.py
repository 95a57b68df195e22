"""`kchaos run`: turns manifests into a result. `pipeline.py` drives inputs, simulation, campaign, findings, results."""
