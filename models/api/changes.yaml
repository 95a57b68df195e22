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
  - gate: ImageVolume
    what: Volumes of the type `image` are kept; before, they are dropped with their mounts.
    source: pkg/api/pod/util.go
  - gate: MutatingAdmissionPolicy
    what: MutatingAdmissionPolicy and its binding are served.
    source: pkg/registry/admissionregistration/rest/storage_apiserver.go

# What the models follow, though no verdict depends on it.
followed: []

# What the models leave out, by the reason.
left_out: {}
