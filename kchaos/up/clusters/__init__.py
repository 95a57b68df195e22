"""`kchaos up --clusters`: serves several clusters, and an entrance that propagates objects to them."""
