# What pairs.py draws from. A list that starts with a number is the chance that a field is set, and then its values.
roles: {server: 1, notes: 0.5, token: 0.25, entry: 0.3, files: 0.25, store: 0.15, seed: 0.2, spare: 0}
edits:  # with their weights
  {add: 4, remove: 7, change: 6, change_immutable: 4, repeat_variable: 1, never_ready: 2, need_new_settings: 2,
   annotate: 1, move: 7, switch_option: 1, add_release: 1, remove_release: 3, rename: 2}

flux:
  root: &root {prune: true, targetNamespace: null}
  options:
    spec.prune: [1, true, true, true, false]
    spec.force: [0.2, true]
    spec.wait: [0.4, true]
    spec.deletionPolicy: [0.4, MirrorPrune, Delete, WaitForTermination, Orphan]
  switches: [{suspend: true}, {suspend: true}, {prune: true}, {prune: false}, {force: true}]
  annotations:
    kustomize.toolkit.fluxcd.io/prune: [0.15, disabled]
    kustomize.toolkit.fluxcd.io/ssa: [0.15, IfNotPresent, IfNotPresent, Merge, Override]
  force: [{kustomize.toolkit.fluxcd.io/force: enabled}]
  exempt: [{kustomize.toolkit.fluxcd.io/reconcile: disabled}, {kustomize.toolkit.fluxcd.io/ssa: Ignore}]

flux-helm:
  root: *root
  options:
    spec.install.disableWait: [0.1, true]
    spec.install.disableHooks: [0.1, true]
    spec.install.disableTakeOwnership: [0.15, true]
    spec.install.serverSideApply: [0.2, false]
    spec.install.remediation: [0.15, {retries: 1}, {remediateLastFailure: true}]
    spec.upgrade.disableWait: [0.2, true]
    spec.upgrade.disableWaitForJobs: [0.1, true]
    spec.upgrade.disableHooks: [0.15, true]
    spec.upgrade.disableTakeOwnership: [0.25, true]
    spec.upgrade.serverSideApply: [0.2, enabled, disabled, auto]
    spec.upgrade.force: [0.1, true]
    spec.upgrade.cleanupOnFail: [0.2, true]
    spec.upgrade.chartNameChangeStrategy: [0.3, InPlaceUpdate, Reinstall]
    spec.upgrade.strategy: [0.08, {name: RetryOnFailure}]
    spec.upgrade.remediation:
      - 0.55
      - {retries: 1}
      - {remediateLastFailure: true}
      - {retries: 1, remediateLastFailure: false}
      - {retries: 1, strategy: uninstall}
      - {remediateLastFailure: true, strategy: uninstall}
    spec.rollback.disableHooks: [0.1, true]
    spec.uninstall.disableHooks: [0.1, true]
    spec.uninstall.keepHistory: [0.1, true]
  switches: [{suspend: true}, {upgrade: {disableWait: true}}, {upgrade: {disableHooks: true}}]
  annotations:
    helm.sh/resource-policy: [0.15, keep]
  hook:
    helm.sh/hook:
      [1, pre-upgrade, post-upgrade, "pre-install,pre-upgrade", "post-install,post-upgrade", post-install,
       "pre-rollback,pre-delete"]
    helm.sh/hook-delete-policy:
      [0.6, before-hook-creation, hook-succeeded, "before-hook-creation,hook-succeeded", hook-failed]

argo-cd:
  root: {destination: {namespace: argocd}, syncPolicy: {automated: {prune: true}}}
  options:
    metadata.finalizers: [0.5, [resources-finalizer.argocd.argoproj.io]]
    spec.syncPolicy.automated.prune: [1, true, true, true, false]
    spec.ignoreDifferences:
      - 0.25
      - [{group: apps, kind: Deployment, jsonPointers: [/spec/replicas]}]
      - [{kind: ConfigMap, jsonPointers: [/data/mode]}, {kind: Secret, jsonPointers: [/data]}]
      - [{group: apps, kind: Deployment, jsonPointers: [/spec/template/spec/containers/0/image]}]
  syncOptions:
    {ServerSideApply=true: 0.3, Replace=true: 0.08, PruneLast=true: 0.2, CreateNamespace=true: 0.2,
     ApplyOutOfSyncOnly=true: 0.15, RespectIgnoreDifferences=true: 0.4, FailOnSharedResource=true: 0.15,
     PrunePropagationPolicy=background: 0.1}
  switches:
    - syncPolicy: {automated: {prune: true}}
    - syncPolicy: {automated: {prune: false}}
    - syncPolicy: {syncOptions: [Force=true]}
    - syncPolicy: {syncOptions: [ServerSideApply=true]}
  annotations:
    argocd.argoproj.io/sync-options:
      [0.35, Prune=false, Prune=false, Prune=confirm, Delete=false, PruneLast=true, Replace=true, ServerSideApply=true,
       ServerSideApply=false]
    helm.sh/resource-policy: [0.05, keep]
  force: [{argocd.argoproj.io/sync-options: "Force=true,Replace=true"}, {argocd.argoproj.io/sync-options: Force=true}]
  exempt: [{argocd.argoproj.io/hook: Skip}]
  hook:
    argocd.argoproj.io/hook: [1, PreSync, PreSync, Sync, PostSync, PostSync, SyncFail]
    argocd.argoproj.io/hook-delete-policy: [0.6, BeforeHookCreation, HookSucceeded, "BeforeHookCreation,HookSucceeded"]
