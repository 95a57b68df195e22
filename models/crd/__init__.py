"""CustomResourceDefinitions and their objects: structural schemas, pruning, defaults and validation."""
