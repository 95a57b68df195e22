# Before 1.36 the API server does not know this action.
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
          restartPolicy: Always
          restartPolicyRules:
            - {action: RestartAllContainers, exitCodes: {operator: In, values: [42]}}
