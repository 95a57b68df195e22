source: https://github.com/emissary-ingress/emissary/pull/750
story: The pods move to a port that needs no root, and the Service sends requests there while only old pods run.
old:
  gateway.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: gateway}
    spec:
      replicas: 2
      selector: {matchLabels: {app: gateway}}
      template:
        metadata: {labels: {app: gateway}}
        spec:
          containers:
            - name: gateway
              image: example.org/gateway:1.0
              ports: [{name: http, containerPort: 80}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
  service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: gateway}
    spec: {selector: {app: gateway}, ports: [{port: 80, targetPort: 80}]}
new:
  - [gateway.yaml, ":1.0", ":1.1"]
  - [gateway.yaml, "containerPort: 80", "containerPort: 8080"]
  - [service.yaml, "targetPort: 80", "targetPort: 8080"]
twin:
  - [gateway.yaml, ":1.0", ":1.1"]
  - [gateway.yaml, "containerPort: 80", "containerPort: 8080"]
  - [service.yaml, "targetPort: 80", "targetPort: http"]
expect: {severity: error, names: [gateway, "8080"], at: service.yaml}
refused: []
pruned: []
