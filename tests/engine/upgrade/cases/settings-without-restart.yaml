source: https://github.com/evoila/meho/pull/2596
story: Only the ConfigMap changes, so nothing restarts the pods and they keep their old variables.
old:
  Chart.yaml: "apiVersion: v2\nname: backend\nversion: 1.0.0\n"
  templates/settings.yaml: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings}
    data: {LOG_LEVEL: info}
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: backend}
    spec:
      replicas: 2
      selector: {matchLabels: {app: backend}}
      template:
        metadata: {labels: {app: backend}}
        spec:
          containers:
            - name: backend
              image: example.org/backend:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
              envFrom: [{configMapRef: {name: settings}}]
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: backend}
    spec: {selector: {app: backend}, ports: [{port: 80, targetPort: http}]}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/settings.yaml, info, debug]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/settings.yaml, info, debug]
  - [templates/deployment.yaml, "{labels:", '{annotations: {checksum: {{ include (print .Template.BasePath "/settings.yaml") . | sha256sum | quote }}}, labels:']
expect: {severity: warning, names: [backend, settings], at: templates/deployment.yaml}
refused: []
pruned: []
