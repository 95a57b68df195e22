"""Load on the application: what kchaos.yaml states, how pods bear it, and the metrics that result."""
