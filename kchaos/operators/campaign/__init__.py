"""Chooses the faults to try on a controller, runs them, and repeats and shrinks what fails."""
