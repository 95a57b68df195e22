source: https://github.com/gruntwork-io/helm-kubernetes-services/pull/175
story: The chart stops setting replicas beside its autoscaler, and the upgrade falls to one pod until the autoscaler acts.
options: [--deployer, helm3]
old:
  Chart.yaml: "apiVersion: v2\nname: shop\nversion: 1.0.0\n"
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: shop}
    spec:
      replicas: 4
      selector: {matchLabels: {app: shop}}
      template:
        metadata: {labels: {app: shop}}
        spec:
          containers:
            - name: shop
              image: example.org/shop:1.0
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /, port: http}, initialDelaySeconds: 10}
              lifecycle: {preStop: {sleep: {seconds: 10}}}
              resources: {requests: {cpu: 100m}}
  templates/service.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: shop}
    spec: {selector: {app: shop}, ports: [{port: 80, targetPort: http}]}
  templates/autoscaler.yaml: |
    apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: {name: shop}
    spec: {minReplicas: 4, maxReplicas: 8, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop}}
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, "  replicas: 4\n", ""]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/deployment.yaml, "replicas: 4", 'replicas: {{ lookup "apps/v1" "Deployment" .Release.Namespace "shop" | dig "spec" "replicas" 4 }}']
expect: {severity: warning, names: [shop, replicas], at: templates/deployment.yaml}
refused: []
pruned: []
