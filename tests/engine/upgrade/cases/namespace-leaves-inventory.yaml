source: https://github.com/fluxcd/flux2/issues/3949
story: A Namespace that looks unused is taken out; targetNamespace had made it the application's own, and Flux deletes it with all in it.
options: [--deployer, flux]
old:
  clusters/production/notes.yaml: |
    apiVersion: kustomize.toolkit.fluxcd.io/v1
    kind: Kustomization
    metadata: {name: notes, namespace: flux-system}
    spec: {interval: 10m, path: ./apps/notes, prune: true, targetNamespace: office, sourceRef: {kind: GitRepository, name: flux-system}}
  apps/notes/kustomization.yaml: "resources: [namespace.yaml, notes.yaml]\n"
  apps/notes/namespace.yaml: |
    apiVersion: v1
    kind: Namespace
    metadata: {name: scratch}
  apps/notes/notes.yaml: |
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: pages}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: notes}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: notes}}
      template:
        metadata: {labels: {app: notes}}
        spec:
          volumes: [{name: data, persistentVolumeClaim: {claimName: pages}}]
          containers:
            - name: notes
              image: example.org/notes:1.0
              volumeMounts: [{name: data, mountPath: /data}]
new:
  - [apps/notes/kustomization.yaml, "namespace.yaml, ", ""]
  - [apps/notes/namespace.yaml, "", null]
twin:
  - [apps/notes/namespace.yaml, "{name: scratch}", "{name: office, annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}}"]
expect: {severity: error, names: [Namespace, office], at: apps/notes/kustomization.yaml}
refused: []
pruned: [Namespace/office]
