source: https://github.com/kubernetes-sigs/lws/issues/880
story: A CRD moves from the templates to the folder crds, so helm deletes it, and with it all objects of its kind.
old:
  Chart.yaml: "apiVersion: v2\nname: teams\nversion: 1.0.0\n"
  templates/crd.yaml: |
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: teams.example.org}
    spec:
      group: example.org
      scope: Namespaced
      names: {kind: Team, plural: teams}
      versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
  templates/deployment.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: controller}
    spec:
      replicas: 2
      selector: {matchLabels: {app: controller}}
      template:
        metadata: {labels: {app: controller}}
        spec:
          containers:
            - name: controller
              image: example.org/controller:1.0
new:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/crd.yaml, "", null]
  - - crds/crd.yaml
    - ""
    - |
      apiVersion: apiextensions.k8s.io/v1
      kind: CustomResourceDefinition
      metadata: {name: teams.example.org}
      spec:
        group: example.org
        scope: Namespaced
        names: {kind: Team, plural: teams}
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
twin:
  - [Chart.yaml, 1.0.0, 1.1.0]
  - [templates/crd.yaml, "{name: teams.example.org}", "{name: teams.example.org, annotations: {helm.sh/resource-policy: keep}}"]
expect: {severity: warning, names: [teams.example.org], at: crds/crd.yaml}
refused: []
pruned: [CustomResourceDefinition/teams.example.org]
