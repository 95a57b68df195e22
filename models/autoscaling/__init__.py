"""Reads HPAs, ScaledObjects and VPAs, and holds the metrics that they scale on."""
