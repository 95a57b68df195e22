# The specs that are not expected to pass, or whose pass is not counted (hollow). A spec's name is its group and its
# text without tags; * stands for any text, and the first entry that matches holds.
- title: Hollow passes
  hollow: true
  why: >-
    These pass, or would, without the behaviour that they are about. They check only that a pod succeeds or is not
    restarted, or that its output matches a loose pattern. A simulated container does so without running the program.
  specs:
    - "auth: ServiceAccounts ServiceAccountIssuerDiscovery *"
    - "network: Proxy version v1 * ProxyWithPath"
    - "node: Probing container should ?not? be restarted with a /healthz http *"
    - "node: Probing container should ?not? be restarted with a GRPC *"
    - "node: Probing container should ?not? be restarted with a tcp:8080 *"
    - "node: Security Context * should run the container with uid 65534"
    - "storage: * should provide node allocatable *"
    - "storage: EmptyDir wrapper volumes *"

- title: A pass by luck
  hollow: true
  why: >-
    A rollout must stall at an image that does not exist. In kchaos every image exists, so this passes only if the spec
    is quicker than the rollout.
  specs:
    - "apps: Daemon set should rollback without unnecessary restarts"

- title: The suite's own program reads a volume
  why: These read files and their modes with `agnhost mounttest`. kchaos does not imitate the suite's test image.
  specs:
    - "auth: ServiceAccounts should mount projected service account token"
    - "auth: should be able to * CTB*"
    - "auth: should be able to mount a single ClusterTrustBundle by name"
    - "auth: should be capable to mount multiple trust bundles *"
    - "storage: * should be consumable *"
    - "storage: * should be reflected in volume"
    - "storage: Downward API volume *"
    - "storage: EmptyDir volumes should support (*"
    - "storage: EmptyDir volumes volume on *"
    - "storage: Projected downwardAPI *"
    - "storage: Secrets should be able to mount in a volume regardless *"
    - "storage: Subpath Atomic writer volumes *"

- title: Another program in a container
  why: >-
    These need what a real image holds or does, such as the servers and commands of `agnhost`, or a registry that lacks
    an image.
  specs:
    - "apps: Deployment deployment should support proportional scaling"
    - "apps: StatefulSet * Burst scaling *"
    - "apps: StatefulSet * Scaling should happen in predictable order *"
    - "apps: StatefulSet * should perform rolling updates and roll backs of template modifications"
    - "cli: Kubectl logs *"
    - "node: Containers should *"
    - "node: ImageVolume *"
    - "node: Kubelet when scheduling an agnhost Pod with hostAliases *"
    - "node: Probing container should be restarted with a /healthz http *"
    - "node: Probing container should be restarted with a GRPC *"
    - "node: Probing container should have monotonically increasing restart count"
    - "node: Probing container with readiness probe that fails *"

- title: The kernel
  why: These look at a container's cgroups, privileges or sysctls from inside.
  specs:
    - "node: Pod InPlace Resize Container *"
    - "node: Security Context * should not allow privilege escalation when false"
    - "node: Security Context * should run the container as unprivileged when false"
    - "node: Sysctls should support sysctls"

- title: A webhook or API server in a pod
  why: The API server would have to call a program that runs in a pod. kchaos calls webhooks that run on your machine.
  specs:
    - "api-machinery: AdmissionWebhook listing *"
    - "api-machinery: AdmissionWebhook patching/updating *"
    - "api-machinery: AdmissionWebhook should be able to deny *"
    - "api-machinery: AdmissionWebhook should deny crd creation"
    - "api-machinery: AdmissionWebhook should honor timeout"
    - "api-machinery: AdmissionWebhook should mutate *"
    - "api-machinery: AdmissionWebhook should not be able to mutate or prevent *"
    - "api-machinery: AdmissionWebhook should unconditionally reject *"
    - "api-machinery: Aggregator *"
    - "api-machinery: CustomResourceConversionWebhook *"
    - "api-machinery: CustomResourceFieldSelectors *"

- title: Packets, DNS and the API server's proxy
  why: These send requests to a program in a pod, from another pod, from a hook or through the API server.
  specs:
    - "apps: Replica* should serve a basic image on each replica *"
    - "auth: Projected PodCertificate * mTLS connection"
    - "cli: Kubectl client Guestbook application *"
    - "cli: Kubectl client Update Demo *"
    - "network: DNS *"
    - "network: EndpointSlice should support a Service with multiple *"
    - "network: HostPort *"
    - "network: Networking Granular Checks: *"
    - "network: Proxy version v1 *"
    - "network: Services should be able to change the type *"
    - "network: Services should be able to create a functioning NodePort service"
    - "network: Services should * session affinity *"
    - "network: Services should serve *"
    - "node: Container Lifecycle Hook *"
    - "node: PreStop *"
