# Before 1.36 the name of a Service must begin with a letter.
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
apiVersion: v1
kind: Service
metadata: {name: 3d-web}
spec: {selector: {app: web}, ports: [{port: 80}]}
