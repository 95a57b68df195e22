source: https://github.com/cozystack/cozystack/pull/3319
story: Server-side apply keeps the rollingUpdate that the server once filled in, and that is not allowed beside Recreate.
old:
  Chart.yaml: "apiVersion: v2\nname: manager\nversion: 1.0.0\n"
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: manager}
    spec:
      replicas: 1
      selector: {matchLabels: {app: manager}}
      template:
        metadata: {labels: {app: manager}}
        spec:
          containers:
            - name: manager
              image: example.org/manager:1.0
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/deployment.yaml, "replicas: 1", "replicas: 1\n  strategy: {type: Recreate}"]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, ":1.0", ":1.1"]
  - [templates/deployment.yaml, "replicas: 1", "replicas: 1\n  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}"]
expect: {severity: error, names: [manager, rollingUpdate], at: templates/deployment.yaml}
refused: [Deployment/manager]
pruned: []
