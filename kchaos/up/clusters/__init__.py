"""`kchaos up --clusters`: serves each cluster, and an entrance that spreads objects and shows them over all."""
