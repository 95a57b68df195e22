source: https://github.com/projectcontour/contour/issues/2030
story: The finished Job of the last release is still there, so its new image is refused while the rest is applied.
old:
  certgen.yaml: |
    apiVersion: batch/v1
    kind: Job
    metadata: {name: certgen}
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: main
              image: example.org/proxy:1.0
  proxy.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: proxy}
    spec:
      replicas: 2
      selector: {matchLabels: {app: proxy}}
      template:
        metadata: {labels: {app: proxy}}
        spec:
          containers:
            - name: proxy
              image: example.org/proxy:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
    ---
    apiVersion: v1
    kind: Service
    metadata: {name: proxy}
    spec: {selector: {app: proxy}, ports: [{port: 80, targetPort: http}]}
new:
  - [certgen.yaml, ":1.0", ":1.1"]
  - [proxy.yaml, ":1.0", ":1.1"]
twin:
  - [certgen.yaml, ":1.0", ":1.1"]
  - [proxy.yaml, ":1.0", ":1.1"]
  - [certgen.yaml, "name: certgen", "name: certgen-1-1"]
expect: {severity: error, names: [certgen, template], at: certgen.yaml}
refused: [Job/certgen]
pruned: []
