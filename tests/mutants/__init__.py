"""Mutation tests: each named mutant removes one safeguard from the models, and a campaign must notice."""
