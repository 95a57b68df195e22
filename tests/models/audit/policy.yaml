apiVersion: audit.k8s.io/v1
kind: Policy
omitManagedFields: true
omitStages:
rules:
  - level: None
    nonResourceURLs: [/healthz*]
  - level: None
    resources: [{group: "", resources: [configmaps], resourceNames: [unlogged]}]
  - level: Metadata
    userGroups: [team-a]
    verbs: [get, watch]
  - level: Metadata
    resources: [{resources: [secrets]}]
  - level: RequestResponse
    omitManagedFields: false
    omitStages: [RequestReceived]
    resources: [{group: rbac.authorization.k8s.io}, {group: apps, resources: ["*/scale"]}]
  - level: RequestResponse
    omitStages: [RequestReceived]
    namespaces: [default]
    resources: [{resources: [configmaps]}]
  - level: Request
    omitStages: [RequestReceived]
    users: [admin, system:anonymous]
