source: https://github.com/jetstack/version-checker/issues/140
story: The chart begins to use all its labels in the selector, the version among them, and the Deployment cannot be updated.
old:
  Chart.yaml: "apiVersion: v2\nname: checker\nversion: 1.0.0\n"
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: checker}
    spec:
      replicas: 2
      selector: {matchLabels: {app: checker}}
      template:
        metadata: {labels: {app: checker}}
        spec:
          containers:
            - name: checker
              image: example.org/checker:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: checker}
    spec: {selector: {app: checker}, ports: [{port: 80, targetPort: http}]}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/deployment.yaml, "{app: checker}", '{app: checker, version: "{{ .Chart.Version }}"}']
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/deployment.yaml, "{labels: {app: checker}", '{labels: {app: checker, version: "{{ .Chart.Version }}"}']
expect: {severity: error, names: [checker, selector], at: templates/deployment.yaml}
refused: [Deployment/checker]
pruned: []
