"""What every campaign needs: a budget, shrinking, a summary of its result, worker pools, signals and output folders."""
