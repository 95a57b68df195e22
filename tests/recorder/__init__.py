"""Records timeline and scheduler stories on a real control plane; docs/trust/conformance.md says how."""
