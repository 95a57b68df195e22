"""CEL as Kubernetes extends it, for validation rules and admission policies."""
