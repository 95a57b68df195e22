source: https://github.com/gke-labs/kube-agents/pull/977
story: The quota is full and a quarter of three pods rounds down to none that may go, so the rollout never starts.
old:
  agent.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: agent}
    spec:
      replicas: 3
      selector: {matchLabels: {app: agent}}
      template:
        metadata: {labels: {app: agent}}
        spec:
          containers:
            - name: agent
              image: example.org/agent:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
    ---
    apiVersion: v1
    kind: Service
    metadata: {name: agent}
    spec: {selector: {app: agent}, ports: [{port: 80, targetPort: http}]}
  quota.yaml: |
    apiVersion: v1
    kind: ResourceQuota
    metadata: {name: tenant}
    spec: {hard: {pods: "3"}}
new:
  - [agent.yaml, ":1.0", ":1.1"]
twin:
  - [agent.yaml, ":1.0", ":1.1"]
  - [agent.yaml, "replicas: 3", "replicas: 3\n  strategy: {rollingUpdate: {maxUnavailable: 1}}"]
expect: {severity: error, names: [agent, quota], at: agent.yaml}
refused: []
pruned: []
