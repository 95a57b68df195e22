source: https://github.com/NiklasTiede/imdb-clone/pull/65
story: Argo CD waits for a claim to be bound, but its class waits for a pod, and that comes a wave later.
options: [--deployer, argo-cd]
first_install: true
old:
  class.yaml: |
    apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: local}
    provisioner: rancher.io/local-path
    volumeBindingMode: WaitForFirstConsumer
  claim.yaml: |
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: usage, annotations: {argocd.argoproj.io/sync-wave: "3"}}
    spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  voice.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: voice, annotations: {argocd.argoproj.io/sync-wave: "4"}}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: voice}}
      template:
        metadata: {labels: {app: voice}}
        spec:
          volumes: [{name: data, persistentVolumeClaim: {claimName: usage}}]
          containers:
            - name: voice
              image: example.org/voice:1.0
              volumeMounts: [{name: data, mountPath: /data}]
twin:
  - [claim.yaml, '"3"', '"4"']
expect: {severity: error, names: [usage, voice], at: claim.yaml}
refused: []
pruned: []
