source: https://github.com/cloudfoundry-incubator/kubecf/pull/1325
story: The Service selects the chart's version, so it drops the running pods before any new one is ready.
old:
  Chart.yaml: "apiVersion: v2\nname: router\nversion: 1.0.0\n"
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: router}
    spec:
      replicas: 2
      selector: {matchLabels: {app: router}}
      template:
        metadata: {labels: {app: router, version: "{{ .Chart.Version }}"}}
        spec:
          containers:
            - name: router
              image: example.org/router:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: router}
    spec: {selector: {app: router, version: "{{ .Chart.Version }}"}, ports: [{port: 80, targetPort: http}]}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/service.yaml, ', version: "{{ .Chart.Version }}"', ""]
expect: {severity: error, names: [Service, router, version], at: templates/service.yaml}
refused: []
pruned: []
