"""The network page: the topology and the paths of a request. It explains what the models decide."""
