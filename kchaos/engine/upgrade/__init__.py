"""The way to the state that a campaign tests: the first install, and the upgrade from an old version."""
