# Written by tools/deployer_fields.py from:
#   github.com/fluxcd/kustomize-controller@v1.10.3
#   github.com/fluxcd/helm-controller@v1.7.3
#   github.com/argoproj/argo-cd/v3@v3.5.13
#   helm.sh/helm/v4@v4.3.2
#   github.com/helmfile/helmfile@v1.8.0
Application: destination ignoreDifferences info project revisionHistoryLimit source.chart
  source.directory.exclude source.directory.include source.directory.jsonnet source.directory.recurse=true
  source.helm.apiVersions source.helm.fileParameters source.helm.ignoreMissingValueFiles=true
  source.helm.kubeVersion source.helm.namespace source.helm.parameters source.helm.passCredentials=true
  source.helm.releaseName source.helm.skipCrds=true source.helm.skipSchemaValidation=true
  source.helm.skipTests=true source.helm.valueFiles source.helm.values source.helm.valuesObject
  source.helm.version source.kustomize.apiVersions source.kustomize.commonAnnotations
  source.kustomize.commonAnnotationsEnvsubst=true source.kustomize.commonLabels source.kustomize.components
  source.kustomize.forceCommonAnnotations=true source.kustomize.forceCommonLabels=true
  source.kustomize.ignoreMissingComponents=true source.kustomize.images source.kustomize.kubeVersion
  source.kustomize.labelIncludeTemplates=true source.kustomize.labelWithoutSelector=true
  source.kustomize.namePrefix source.kustomize.nameSuffix source.kustomize.namespace
  source.kustomize.patches source.kustomize.replicas source.kustomize.version source.name
  source.path source.plugin source.ref source.repoURL source.tagPrefix source.targetRevision
  sourceHydrator sources.chart sources.directory.exclude sources.directory.include
  sources.directory.jsonnet sources.directory.recurse=true sources.helm.apiVersions
  sources.helm.fileParameters sources.helm.ignoreMissingValueFiles=true sources.helm.kubeVersion
  sources.helm.namespace sources.helm.parameters sources.helm.passCredentials=true
  sources.helm.releaseName sources.helm.skipCrds=true sources.helm.skipSchemaValidation=true
  sources.helm.skipTests=true sources.helm.valueFiles sources.helm.values sources.helm.valuesObject
  sources.helm.version sources.kustomize.apiVersions sources.kustomize.commonAnnotations
  sources.kustomize.commonAnnotationsEnvsubst=true sources.kustomize.commonLabels
  sources.kustomize.components sources.kustomize.forceCommonAnnotations=true sources.kustomize.forceCommonLabels=true
  sources.kustomize.ignoreMissingComponents=true sources.kustomize.images sources.kustomize.kubeVersion
  sources.kustomize.labelIncludeTemplates=true sources.kustomize.labelWithoutSelector=true
  sources.kustomize.namePrefix sources.kustomize.nameSuffix sources.kustomize.namespace
  sources.kustomize.patches sources.kustomize.replicas sources.kustomize.version sources.name
  sources.path sources.plugin sources.ref sources.repoURL sources.tagPrefix sources.targetRevision
  syncPolicy.automated.allowEmpty=true syncPolicy.automated.enabled=true syncPolicy.automated.prune=true
  syncPolicy.automated.selfHeal=true syncPolicy.managedNamespaceMetadata.annotations
  syncPolicy.managedNamespaceMetadata.labels syncPolicy.retry syncPolicy.syncOptions
ApplicationSet: applyNestedSelectors=true generators goTemplate=true goTemplateOptions
  ignoreApplicationDifferences preservedFields strategy.deletionOrder strategy.rollingSync
  strategy.type syncPolicy.applicationsSync=create-delete syncPolicy.applicationsSync=create-only
  syncPolicy.applicationsSync=create-update syncPolicy.applicationsSync=sync syncPolicy.preserveResourcesOnDeletion=true
  template templatePatch
HelmRelease: chart.kind=HelmChart chart.kind=OCIRepository chart.metadata chart.spec.certSecretRef
  chart.spec.chart chart.spec.ignore chart.spec.ignoreMissingValuesFiles=true chart.spec.insecure=true
  chart.spec.interval chart.spec.layerSelector chart.spec.provider=aws chart.spec.provider=azure
  chart.spec.provider=gcp chart.spec.provider=generic chart.spec.proxySecretRef chart.spec.reconcileStrategy=ChartVersion
  chart.spec.reconcileStrategy=Revision chart.spec.ref chart.spec.secretRef chart.spec.serviceAccountName
  chart.spec.sourceRef chart.spec.suspend=true chart.spec.timeout chart.spec.url chart.spec.valuesFiles
  chart.spec.verify chart.spec.version chartRef commonMetadata dependsOn.name dependsOn.namespace
  dependsOn.readyExpr driftDetection.ignore driftDetection.mode=disabled driftDetection.mode=enabled
  driftDetection.mode=warn healthCheckExprs install.crds=Create install.crds=CreateReplace
  install.crds=Skip install.createNamespace=true install.disableHooks=true install.disableOpenAPIValidation=true
  install.disableSchemaValidation=true install.disableTakeOwnership=true install.disableWait=true
  install.disableWaitForJobs=true install.remediation.ignoreTestFailures=true install.remediation.remediateLastFailure=true
  install.remediation.retries install.replace=true install.serverSideApply=true install.skipCRDs=true
  install.strategy.name=RemediateOnFailure install.strategy.name=RetryOnFailure install.strategy.retryInterval
  install.timeout interval kubeConfig maxHistory persistentClient=true postRenderStrategy=combined
  postRenderStrategy=nohooks postRenderStrategy=separate postRenderers releaseName
  rollback.cleanupOnFail=true rollback.disableHooks=true rollback.disableWait=true
  rollback.disableWaitForJobs=true rollback.force=true rollback.recreate=true rollback.serverSideApply=auto
  rollback.serverSideApply=disabled rollback.serverSideApply=enabled rollback.timeout
  serviceAccountName storageNamespace suspend=true targetNamespace test.enable=true
  test.filters test.ignoreFailures=true test.timeout timeout uninstall.deletionPropagation=background
  uninstall.deletionPropagation=foreground uninstall.deletionPropagation=orphan uninstall.disableHooks=true
  uninstall.disableWait=true uninstall.keepHistory=true uninstall.timeout upgrade.chartNameChangeStrategy=InPlaceUpdate
  upgrade.chartNameChangeStrategy=Reinstall upgrade.cleanupOnFail=true upgrade.crds=Create
  upgrade.crds=CreateReplace upgrade.crds=Skip upgrade.disableHooks=true upgrade.disableOpenAPIValidation=true
  upgrade.disableSchemaValidation=true upgrade.disableTakeOwnership=true upgrade.disableWait=true
  upgrade.disableWaitForJobs=true upgrade.force=true upgrade.preserveValues=true upgrade.remediation.ignoreTestFailures=true
  upgrade.remediation.remediateLastFailure=true upgrade.remediation.retries upgrade.remediation.strategy=rollback
  upgrade.remediation.strategy=uninstall upgrade.serverSideApply=auto upgrade.serverSideApply=disabled
  upgrade.serverSideApply=enabled upgrade.strategy.name=RemediateOnFailure upgrade.strategy.name=RetryOnFailure
  upgrade.strategy.retryInterval upgrade.timeout values valuesFrom waitStrategy.name=legacy
  waitStrategy.name=poller
Kustomization: buildMetadata commonMetadata components decryption deletionPolicy=Delete
  deletionPolicy=MirrorPrune deletionPolicy=Orphan deletionPolicy=WaitForTermination
  dependsOn.name dependsOn.namespace dependsOn.readyExpr force=true healthCheckExprs
  healthChecks ignore ignoreMissingComponents=true images interval kubeConfig namePrefix
  nameSuffix patches path postBuild.substitute postBuild.substituteFrom postBuild.substituteStrategy=Always
  postBuild.substituteStrategy=WithVariables prune=true retryInterval serviceAccountName
  sourceRef suspend=true targetNamespace timeout wait=true
annotations: argocd.argoproj.io/application-set-refresh argocd.argoproj.io/compare-options
  argocd.argoproj.io/hook argocd.argoproj.io/hook-delete-policy argocd.argoproj.io/ignore-default-links
  argocd.argoproj.io/ignore-resource-updates argocd.argoproj.io/instance argocd.argoproj.io/managed-by-url
  argocd.argoproj.io/manifest-generate-paths argocd.argoproj.io/refresh argocd.argoproj.io/secret-type
  argocd.argoproj.io/skip-reconcile argocd.argoproj.io/sync-options argocd.argoproj.io/sync-wave
  argocd.argoproj.io/tracking-id helm.sh/hook helm.sh/hook-delete-policy helm.sh/hook-output-log-policy
  helm.sh/hook-weight helm.sh/resource-policy helm.toolkit.fluxcd.io/driftDetection
  kustomize.toolkit.fluxcd.io/force kustomize.toolkit.fluxcd.io/prune kustomize.toolkit.fluxcd.io/reconcile
  kustomize.toolkit.fluxcd.io/substitute meta.helm.sh/release-name meta.helm.sh/release-namespace
helmfile: apiVersions bases chart commonLabels defaultInherit environments helmBinary
  helmDefaults helmfiles hooks kubeContext kubeVersion kustomizeBinary llm lockFilePath
  missingFileHandler missingFileHandlerConfig namespace releases repositories templates
  values
ignoreDifferences: group jqPathExpressions jsonPointers kind managedFieldsManagers
  name namespace
release: adopt apiVersions args atomic cascade chart chartPath cleanupOnFail condition
  conditionTemplate createNamespace deleteTimeout deleteWait dependencies description
  devel diffArgs directory disableAutoDetectedKubeVersionForDiff disableOpenAPIValidation
  disableValidation disableValidationOnInstall enableDNS env force forceConflicts
  forceGoGetter forceNamespace helmStuckGrace historyMax hooks inherit insecureSkipTLSVerify
  installed installedTemplate jsonPatches keyring kubeContext kubeVersion kubedogBurst
  kubedogQPS labels missingFileHandler missingFileHandlerConfig name namespace needs
  plainHttp postRenderer postRendererArgs recreatePods resolveOCIVersions reuseValues
  rollbackOnFailure secrets serverSide set setString setTemplate skipCRDs skipDeps
  skipKinds skipRefresh skipSchemaValidation strategicMergePatches suppressDiff suppressOutputLineRegex
  syncArgs syncReleaseLabels takeOwnership templateArgs timeout trackFailOnError trackFailedLogs
  trackKinds trackLogs trackMode trackResources trackTimeout transformers unitTests
  updateStrategy values valuesPathPrefix valuesTemplate verify verifyTemplate version
  wait waitForJobs waitRetries waitTemplate
syncOptions: ApplyOutOfSyncOnly=true ClientSideApplyMigration=false CreateNamespace=true
  Delete=confirm Delete=false FailOnSharedResource=true Force=true Prune=confirm Prune=false
  PruneLast=true PrunePropagationPolicy=foreground Replace=true RespectIgnoreDifferences=true
  ServerSideApply=false ServerSideApply=true SkipDryRunOnMissingResource=true Validate=false
