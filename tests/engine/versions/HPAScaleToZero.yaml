# Before 1.37 the API server refuses a minimum of zero.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: example.com/web:1
          readinessProbe: {tcpSocket: {port: 80}}
          resources: {requests: {cpu: 500m, memory: 64Mi}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 12
  minReplicas: 0
  metrics:
    - {type: External, external: {metric: {name: waiting}, target: {type: AverageValue, averageValue: 5}}}
