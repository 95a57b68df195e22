source: https://github.com/openfga/helm-charts/issues/131
story: The pods wait for the migration, a hook after the install, which helm starts only when the pods are ready.
options: [--wait]
first_install: true
old:
  Chart.yaml: "apiVersion: v2\nname: authz\nversion: 1.0.0\n"
  templates/migrate.yaml: |
    apiVersion: batch/v1
    kind: Job
    metadata: {name: migrate, annotations: {helm.sh/hook: "post-install"}}
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: main
              image: example.org/migrate:1.0
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: authz}
    spec:
      replicas: 2
      selector: {matchLabels: {app: authz}}
      template:
        metadata: {labels: {app: authz}}
        spec:
          serviceAccountName: authz
          initContainers: [{name: wait, image: "groundnuty/k8s-wait-for:v2.0", args: [job, migrate]}]
          containers:
            - name: authz
              image: example.org/authz:1.0
  templates/rights.yaml: |
    apiVersion: v1
    kind: ServiceAccount
    metadata: {name: authz}
    ---
    apiVersion: rbac.authorization.k8s.io/v1
    kind: Role
    metadata: {name: jobs}
    rules: [{apiGroups: [batch], resources: [jobs], verbs: [get, list, watch]}]
    ---
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: jobs}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: jobs}
    subjects: [{kind: ServiceAccount, name: authz}]
twin:
  - [templates/migrate.yaml, ', annotations: {helm.sh/hook: "post-install"}', ""]
expect: {severity: error, names: [authz, migrate], at: templates/migrate.yaml}
refused: []
pruned: []
