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
          image: zookeeper:3.9
          env: [{name: ZOO_SERVERS, value: db-0 db-1 db-2}]
          volumeMounts: [{name: data, mountPath: /data}, {name: data, mountPath: /datalog, subPath: log}]
          readinessProbe: {tcpSocket: {port: 80}}
          resources: {requests: {cpu: 100m, memory: 64Mi}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
