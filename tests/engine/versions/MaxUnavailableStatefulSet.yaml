# Two of three members stop at once in a rollout. Before 1.37 the field is dropped.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 3
  serviceName: db
  podManagementPolicy: Parallel
  updateStrategy:
    rollingUpdate: {maxUnavailable: 2}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: db
          image: example.com/db:1
          readinessProbe: {tcpSocket: {port: 80}}
          resources: {requests: {cpu: 100m, memory: 64Mi}}
