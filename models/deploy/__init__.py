"""How helm, Argo CD, Flux and kubectl take a cluster from one version of an application to the next."""
