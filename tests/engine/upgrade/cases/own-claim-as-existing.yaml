source: https://github.com/traefik/traefik-helm-chart/pull/389
story: The user names the chart's own claim as the existing one, so the chart stops rendering it and helm deletes it.
options: [--deployer, helm3]
old:
  Chart.yaml: "apiVersion: v2\nname: edge\nversion: 1.0.0\n"
  values.yaml: "existingClaim: \"\"\n"
  templates/claim.yaml: |
    {{- if not .Values.existingClaim }}
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: certificates}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    {{- end }}
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: edge}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: edge}}
      template:
        metadata: {labels: {app: edge}}
        spec:
          volumes: [{name: data, persistentVolumeClaim: {claimName: {{ .Values.existingClaim | default "certificates" }}}}]
          containers:
            - name: edge
              image: example.org/edge:1.0
              volumeMounts: [{name: data, mountPath: /data}]
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [values.yaml, '""', certificates]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/claim.yaml, "{name: certificates}", "{name: certificates, annotations: {helm.sh/resource-policy: keep}}"]
expect: {severity: error, names: [certificates], at: templates/deployment.yaml}
refused: []
pruned: [PersistentVolumeClaim/certificates]
