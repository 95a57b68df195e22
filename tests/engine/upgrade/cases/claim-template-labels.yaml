source: https://github.com/pajikos/home-assistant-helm-chart/issues/167
story: Common labels are put on everything, also on the claim template, which a StatefulSet may not change.
options: [--deployer, helm3]
old:
  Chart.yaml: "apiVersion: v2\nname: home\nversion: 1.0.0\n"
  templates/statefulset.yaml: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: home}
    spec:
      replicas: 2
      serviceName: home
      selector: {matchLabels: {app: home}}
      template:
        metadata: {labels: {app: home}}
        spec:
          containers:
            - name: home
              image: example.org/home:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
              volumeMounts: [{name: state, mountPath: /config}]
      volumeClaimTemplates:
        - metadata: {name: state}
          spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: home}
    spec: {clusterIP: None, selector: {app: home}, ports: [{port: 80, targetPort: http}]}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/statefulset.yaml, "{labels: {app: home}", "{labels: {app: home, team: house}"]
  - [templates/statefulset.yaml, "{name: state}", "{name: state, labels: {team: house}}"]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/statefulset.yaml, "{labels: {app: home}", "{labels: {app: home, team: house}"]
expect: {severity: error, names: [home, volumeClaimTemplates], at: templates/statefulset.yaml}
refused: [StatefulSet/home]
pruned: []
