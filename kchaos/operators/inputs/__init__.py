"""Reads CRDs, samples, --then, --ready and saved cases."""
