"""`kchaos run --clusters`: reads the clusters, runs them in step, loses them, and works out the spare capacity."""
