source: https://github.com/fluxcd/flux2/issues/3378
story: A ConfigMap named after its content is pruned before the rollout ends, so an old pod that restarts meanwhile cannot start.
options: [--deployer, flux]
old:
  clusters/production/api.yaml: |
    apiVersion: kustomize.toolkit.fluxcd.io/v1
    kind: Kustomization
    metadata: {name: api, namespace: flux-system}
    spec: {interval: 10m, path: ./apps/api, prune: true, wait: true, sourceRef: {kind: GitRepository, name: flux-system}}
  apps/api/settings.yaml: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings-7fk2}
    data: {LOG_LEVEL: info}
  apps/api/api.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api}
    spec:
      replicas: 3
      selector: {matchLabels: {app: api}}
      template:
        metadata: {labels: {app: api}}
        spec:
          containers:
            - name: api
              image: example.org/api:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
              envFrom: [{configMapRef: {name: settings-7fk2}}]
    ---
    apiVersion: v1
    kind: Service
    metadata: {name: api}
    spec: {selector: {app: api}, ports: [{port: 80, targetPort: http}]}
new:
  - [apps/api/api.yaml, "7fk2", b94m]
  - [apps/api/settings.yaml, "7fk2", b94m]
  - [apps/api/settings.yaml, info, debug]
twin:
  - [apps/api/api.yaml, "7fk2", b94m]
  - - apps/api/next.yaml
    - ""
    - |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: settings-b94m}
      data: {LOG_LEVEL: debug}
expect: {severity: warning, names: [api, settings-7fk2], at: apps/api/api.yaml}
refused: []
pruned: [ConfigMap/settings-7fk2]
