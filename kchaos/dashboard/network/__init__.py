"""The topology of the network, and the ways of a request. The models decide; this package asks them and explains."""
