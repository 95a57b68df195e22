# The application of test_causes.py. Each workload has a node of its own, so that a cause must leave the others alone.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node-1}
      containers:
        - name: main
          image: web:1
          resources: {requests: {cpu: 250m}}
          readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: mesh}
spec:
  selector: {matchLabels: {app: mesh}}
  template:
    metadata: {labels: {app: mesh}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node-2}
      initContainers: [{name: side, image: "side:1", restartPolicy: Always}]
      containers:
        - name: main
          image: mesh:1
          livenessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 10}
          startupProbe: {tcpSocket: {port: 80}, periodSeconds: 2, failureThreshold: 10}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast}
provisioner: disk.example.com
volumeBindingMode: WaitForFirstConsumer
