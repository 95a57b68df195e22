"""Explains a run under load in sentences, figures and a chart."""
