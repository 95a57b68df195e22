# What kchaos makes of the differences between 1.34 and later versions. Each gate of gates.json stands here once.
# Sources are paths in github.com/kubernetes/kubernetes at the newest modelled release.

# What can alter a verdict. `--feature-gates` switches the gates; a change without a gate has `since`.
verdicts:
  - gate: MaxUnavailableStatefulSet
    what: >-
      A StatefulSet's rollout takes down up to `maxUnavailable` pods at once. With `podManagementPolicy: Parallel` it
      replaces outdated pods that are not available first, and waits while too many others are not.
    source: pkg/controller/statefulset/stateful_set_control.go
  - gate: ContainerRestartRules
    what: A container's own `restartPolicy` and `restartPolicyRules` count before the pod's.
    source: pkg/api/v1/pod/util.go
  - gate: RestartAllContainersOnContainerExits
    what: A restart rule may restart all containers of the pod.
    source: pkg/kubelet/kuberuntime/kuberuntime_manager.go
  - gate: HPAConfigurableTolerance
    what: A HorizontalPodAutoscaler has its own `tolerance` for each direction, instead of 10 %.
    source: pkg/controller/podautoscaler/horizontal.go
  - gate: HPAScaleToZero
    what: "A HorizontalPodAutoscaler with an Object or External metric may have `minReplicas: 0`."
    source: pkg/controller/podautoscaler/horizontal.go
  - gate: RelaxedServiceNameValidation
    what: A Service's name may begin with a digit.
    source: pkg/apis/core/validation/validation.go
  - gate: StrictIPCIDRValidation
    what: Addresses with leading zeros, and CIDRs with bits set after the prefix, are refused.
    source: staging/src/k8s.io/apimachinery/pkg/util/validation/ip.go
  - gate: MutatingAdmissionPolicy
    what: MutatingAdmissionPolicy and its binding are served.
    source: pkg/registry/admissionregistration/rest/storage_apiserver.go
  - since: 35
    what: A kubelet that restarts keeps its containers' status, so probed pods older than ten seconds stay Ready.
    source: pkg/kubelet/prober/worker.go

# What else the models follow.
followed:
  - gate: ImageVolume
    what: Volumes of the type `image` are kept; before, they are dropped with their mounts.
    source: pkg/api/pod/util.go
  - gate: EnvFiles
    what: A variable may come from a file in an emptyDir.
    source: pkg/kubelet/kubelet_pods.go
  - gate: HostnameOverride
    what: A pod may state its whole host name.
    source: pkg/apis/core/validation/validation.go
  - gate: DeploymentReplicaSetTerminatingReplicas
    what: Deployments and ReplicaSets count their terminating pods.
    source: pkg/controller/replicaset/replica_set_utils.go
  - gate: PodTopologyLabelsAdmission
    what: A pod gets the zone and region of its node as labels.
    source: plugin/pkg/admission/podtopologylabels/admission.go
  - gate: NominatedNodeNameForExpectation
    what: The scheduler nominates the node of a pod that waits for its volumes.
    source: pkg/scheduler/schedule_one.go
  - gate: ClearingNominatedNodeNameAfterBinding
    what: A binding removes the nomination.
    source: pkg/registry/core/pod/storage/storage.go
  - since: 35
    what: ReplicaSets and StatefulSets count a pod as available as soon as its minReadySeconds are over.
    source: pkg/controller/controller_utils.go
  - since: 35
    what: Some errors, and the Events of StatefulSets, have other words. Templates have other hashes in each version.
    source: pkg/apis/core/validation/validation.go
  - gate: MutablePodResourcesForSuspendedJobs
    what: The resources of a suspended Job may change.
    source: pkg/apis/batch/validation/validation.go
  - gate: MutableSchedulingDirectivesForSuspendedJobs
    what: A suspended Job loses its start time, and may be given other nodes.
    source: pkg/controller/job/job_controller.go
  - gate: ServiceCIDRStatusFieldWiping
    what: An update of a ServiceCIDR keeps its status.
    source: pkg/registry/networking/servicecidr/strategy.go
  - since: 36
    what: The scheduler scores how a pod changes the balance of CPU and memory, not the balance that results.
    source: pkg/scheduler/framework/plugins/noderesources/balanced_allocation.go
  - since: 36
    what: A Service with `externalIPs` gets a warning.
    source: pkg/api/service/warnings.go
  - gate: NodeControllerLeaseCircuitBreaker
    what: A node counts as silent only once the API server confirms that its Lease is old.
    source: pkg/controller/nodelifecycle/node_lifecycle_controller.go
  - gate: StorageCapacityScoring
    what: The scheduler prefers nodes whose volumes leave the most room.
    source: pkg/scheduler/framework/plugins/volumebinding/scorer.go
  - gate: HPAGeneration
    what: A HorizontalPodAutoscaler has generations, and is synced at once when it appears or changes.
    source: pkg/controller/podautoscaler/horizontal.go
  - gate: PersistentVolumeClaimUnusedSinceTime
    what: In a served cluster, a bound claim has the condition `Unused`.
    source: pkg/controller/volume/pvcprotection/pvc_protection_controller.go
  - gate: ClusterTrustBundle
    what: ClusterTrustBundles are served.
    source: pkg/registry/certificates/rest/storage_certificates.go
  - gate: ClusterTrustBundleProjection
    what: They can be mounted, and a pod waits for one that it needs.
    source: pkg/volume/projected/projected.go
  - gate: PodCertificateRequest
    what: A kubelet makes a PodCertificateRequest for a projected `podCertificate`, and the pod waits for a signer.
    source: pkg/kubelet/podcertificate/podcertificatemanager.go
  - gate: DRADeviceTaintRules
    what: DeviceTaintRules are served, but evict nothing.
    source: pkg/registry/resource/rest/storage_resource.go
  - gate: StorageVersionMigrator
    what: StorageVersionMigrations are served, but not carried out.
    source: pkg/registry/storagemigration/rest/storage_storagemigration.go
  - since: 37
    what: A StatefulSet with the strategy OnDelete takes the new revision as its current one once all pods have it.
    source: pkg/controller/statefulset/stateful_set_utils.go
  - since: 37
    what: A change of a StatefulSet's fixed fields is refused field by field.
    source: pkg/apis/apps/validation/validation.go
  - since: 37
    what: A Job that waits for its back-off still counts its active pods.
    source: pkg/controller/job/job_controller.go
  - since: 37
    what: Among victims of preemption that have not started, the earlier ones count as more important.
    source: pkg/scheduler/util/utils.go

# The gates that the models leave out, by the reason.
left_out:
  Their fields are kept, but nothing acts on them:
    - CRDObservedGenerationTracking
    - CSIServiceAccountTokenSecrets
    - DRAConsumableCapacity
    - DRADeviceBindingConditions
    - DRADeviceTaints
    - DRAExtendedResource
    - DRAPartitionableDevices
    - InPlacePodLevelResourcesVerticalScaling
    - KubeletInUserNamespace
    - MutableCSINodeAllocatableCount
    - NodeDeclaredFeatures
    - ResourceHealthStatus
    - ResourceHealthStatusMessage
    - VolumeLimitScaling
  Controllers may still act on a cache that lacks their own writes, which no rule holds against an application:
    - StaleControllerConsistencyDaemonSet
    - StaleControllerConsistencyHPA
    - StaleControllerConsistencyJob
    - StaleControllerConsistencyReplicaSet
    - StaleControllerConsistencyStatefulSet
  The API server behaves as that of 1.34:
    - AllowUnsafeMalformedObjectDeletion
    - AuthorizePodWebsocketUpgradeCreatePermission
    - ConstrainedImpersonation
    - DRAFractionalCapacityRange
    - DRAResourceClaimGranularStatusAuthorization
    - DeclarativeValidationBeta
    - ExcludeAdmissionWebhookVirtualResources
    - InPlacePodVerticalScalingInitContainers
    - PodLevelResourcesFixDefaulting
    - WebhookRoundTripLoadBalancing
  They concern parts of a machine that are not simulated:
    - CustomCPUCFSQuotaPeriod
    - HugepageAwareEviction
    - KubeletEnsureSecretPulledImages
    - MemoryQoS
    - NFTablesNetlink
    - NodeLogQuery
    - PodLevelResourcesFixKubeletQOSClass
    - PodsAPI
    - ReloadKubeletClientCAFile
    - SELinuxMount
  They act only if a component is configured for them:
    - KubeletCrashLoopBackOffMax
    - ManifestBasedAdmissionControlConfig
    - UnknownVersionInteroperabilityProxy
  They change a component's speed, transport or diagnostics:
    - ComponentFlagz
    - ComponentStatusz
    - ConcurrentWatchObjectDecode
    - EtcdRangeStream
    - ExtendWebSocketsToKubelet
    - HPAOptimizedSelectorStore
    - NativeHistograms
    - OpportunisticBatching
    - PLEGOnDemandRelist
    - StructuredAuthenticationConfigurationJWKSMetrics
    - WatchCacheInitializationPostStartHook
    - WatchListCompression
