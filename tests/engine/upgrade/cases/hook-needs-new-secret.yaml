source: https://github.com/open-metadata/openmetadata-helm-charts/issues/111
story: The hook before the upgrade reads a Secret that only the upgrade itself brings, so it never starts.
old:
  Chart.yaml: "apiVersion: v2\nname: catalog\nversion: 1.0.0\n"
  templates/migrate.yaml: |
    apiVersion: batch/v1
    kind: Job
    metadata: {name: migrate, annotations: {helm.sh/hook: "post-install,pre-upgrade"}}
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: main
              image: example.org/migrate:1.0
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: catalog}
    spec:
      replicas: 2
      selector: {matchLabels: {app: catalog}}
      template:
        metadata: {labels: {app: catalog}}
        spec:
          containers:
            - name: catalog
              image: example.org/catalog:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: catalog}
    spec: {selector: {app: catalog}, ports: [{port: 80, targetPort: http}]}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/migrate.yaml, "migrate:1.0", "migrate:1.1\n          envFrom: [{secretRef: {name: cipher}}]"]
  - - templates/secret.yaml
    - ""
    - |
      apiVersion: v1
      kind: Secret
      metadata: {name: cipher}
      stringData: {CIPHER_KEY: example}
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/migrate.yaml, "migrate:1.0", "migrate:1.1\n          envFrom: [{secretRef: {name: cipher}}]"]
  - - templates/secret.yaml
    - ""
    - |
      apiVersion: v1
      kind: Secret
      metadata: {name: cipher, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-5"}}
      stringData: {CIPHER_KEY: example}
expect: {severity: error, names: [migrate, cipher], at: templates/migrate.yaml}
refused: []
pruned: []
