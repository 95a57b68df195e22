source: https://github.com/helm/helm/issues/11608
story: A ConfigMap is made a hook so that the migration sees it first; helm then deletes it as no longer part of the release.
options: [--deployer, helm3]
old:
  Chart.yaml: "apiVersion: v2\nname: ledger\nversion: 1.0.0\n"
  templates/settings.yaml: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings}
    data: {LOG_LEVEL: info}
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
              envFrom: [{configMapRef: {name: settings}}]
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: ledger}
    spec:
      replicas: 2
      selector: {matchLabels: {app: ledger}}
      template:
        metadata: {labels: {app: ledger}}
        spec:
          containers:
            - name: ledger
              image: example.org/ledger:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
              envFrom: [{configMapRef: {name: settings}}]
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: ledger}
    spec: {selector: {app: ledger}, ports: [{port: 80, targetPort: http}]}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/settings.yaml, "{name: settings}", '{name: settings, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-5"}}']
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/migrate.yaml, "name: settings", "name: early"]
  - - templates/early.yaml
    - ""
    - |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: early, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-5"}}
      data: {LOG_LEVEL: info}
expect: {severity: error, names: [ledger, settings], at: templates/settings.yaml}
refused: []
pruned: [ConfigMap/settings]
