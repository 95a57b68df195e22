# The kinds that neither the sample applications nor the controllers create, and names and versions that are easy to
# store wrongly.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: text.and.bytes, namespace: specs}
    data: {greeting: "grüß <dich> & 世界\n"}
    binaryData: {raw: /wD+}
  - apiVersion: v1
    kind: Secret
    metadata: {name: mysql}
    stringData: {password: pässword}
  - apiVersion: v1
    kind: Service
    metadata: {name: endpoints, namespace: specs}
    spec: {ports: [{port: 80}]}
  - apiVersion: v1
    kind: Endpoints
    metadata: {name: endpoints, namespace: specs}
    subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]
  - apiVersion: v1
    kind: LimitRange
    metadata: {name: small, namespace: specs}
    spec: {limits: [{type: Container, max: {cpu: 0.5}}]}
  - apiVersion: v1
    kind: ResourceQuota
    metadata: {name: few, namespace: specs}
    spec: {hard: {pods: 10}}
  - apiVersion: v1
    kind: PodTemplate
    metadata: {name: web}
    template:
      spec: &pod {containers: [{name: main, image: "nginx:1.27"}]}
  - apiVersion: v1
    kind: ReplicationController
    metadata: {name: old, namespace: specs}
    spec: {template: {metadata: {labels: {app: old}}, spec: *pod}}
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent}
    spec: {selector: {matchLabels: {app: agent}}, template: {metadata: {labels: {app: agent}}, spec: *pod}}
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db}
    spec:
      replicas: 2
      selector: {matchLabels: {app: db}}
      template: {metadata: {labels: {app: db}}, spec: *pod}
      volumeClaimTemplates:
        - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  - apiVersion: batch/v1
    kind: Job
    metadata: {name: once}
    spec: &job {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "busybox:1.37"}]}}}
  - apiVersion: batch/v1
    kind: CronJob
    metadata: {name: yearly}
    spec: {schedule: "0 0 1 7 *", jobTemplate: {spec: *job}}
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: {name: new}
    spec: {scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}, minReplicas: 2, maxReplicas: 3}
  - apiVersion: autoscaling/v1
    kind: HorizontalPodAutoscaler
    metadata: {name: old, namespace: specs}
    spec:
      scaleTargetRef: {apiVersion: v1, kind: ReplicationController, name: old}
      maxReplicas: 3
      targetCPUUtilizationPercentage: 55
  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: db}
    spec: {maxUnavailable: 1, selector: {matchLabels: {app: db}}}
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: front}
    spec: {defaultBackend: {service: {name: frontend, port: {number: 80}}}}
  - apiVersion: networking.k8s.io/v1
    kind: IngressClass
    metadata: {name: front}
    spec: {controller: example.com/ingress}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: closed, namespace: specs}
    spec: {podSelector: {}}
  - apiVersion: networking.k8s.io/v1
    kind: IPAddress
    metadata: {name: 192.0.2.7}
    spec: {parentRef: {group: example.com, resource: widgets, name: one}}
  - apiVersion: networking.k8s.io/v1
    kind: ServiceCIDR
    metadata: {name: more}
    spec: {cidrs: [10.97.0.0/24]}
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata: {name: "Büro: 読む?"}
    rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: fast}
    provisioner: disk.example.com
  - apiVersion: storage.k8s.io/v1
    kind: CSIDriver
    metadata: {name: disk.example.com}
    spec: {}
  - apiVersion: storage.k8s.io/v1
    kind: CSINode
    metadata: {name: node-1}
    spec: {drivers: [{name: disk.example.com, nodeID: one}]}
  - apiVersion: storage.k8s.io/v1
    kind: CSIStorageCapacity
    metadata: {name: fast}
    storageClassName: fast
    capacity: 1024Gi
  - apiVersion: storage.k8s.io/v1
    kind: VolumeAttributesClass
    metadata: {name: gold}
    driverName: disk.example.com
    parameters: {iops: "4000"}
  - apiVersion: scheduling.k8s.io/v1
    kind: PriorityClass
    metadata: {name: high}
    value: 1000
  - apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingWebhookConfiguration
    metadata: {name: widgets}
    webhooks: &webhooks
      - name: widgets.example.com
        clientConfig: {service: {namespace: default, name: frontend, port: 80}}
        rules: &widgets [{apiGroups: [example.com], apiVersions: [v1], resources: [widgets], operations: [CREATE]}]
        sideEffects: None
        admissionReviewVersions: [v1]
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    metadata: {name: widgets}
    webhooks: *webhooks
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    metadata: {name: widgets}
    spec: {matchConstraints: {resourceRules: *widgets}, validations: [{expression: "true"}]}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
    metadata: {name: widgets}
    spec: {policyName: widgets, validationActions: [Deny]}
  - apiVersion: node.k8s.io/v1
    kind: RuntimeClass
    metadata: {name: sandbox}
    handler: runsc
  - apiVersion: certificates.k8s.io/v1
    kind: CertificateSigningRequest
    metadata: {name: alice}
    spec: {request: cmVxdWVzdA==, signerName: example.com/people, usages: [client auth]}
  - apiVersion: resource.k8s.io/v1
    kind: DeviceClass
    metadata: {name: gpu}
    spec: {selectors: [{cel: {expression: "true"}}]}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceClaim
    metadata: {name: gpu}
    spec: &claim {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceClaimTemplate
    metadata: {name: gpu}
    spec: {spec: *claim}
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: widgets.example.com}
    spec:
      group: example.com
      scope: Namespaced
      names: {kind: Widget, plural: widgets}
      versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
  - apiVersion: apiregistration.k8s.io/v1
    kind: APIService
    metadata: {name: v1.gadgets.example.com}
    spec: {group: gadgets.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 100}
  - apiVersion: events.k8s.io/v1
    kind: Event
    metadata: {name: deployed}
    eventTime: "2025-01-01T00:00:00.000000Z"
    regarding: {kind: Deployment, namespace: default, name: frontend}
    note: deployed by hand
    action: Deploy
    reason: Deployed
    type: Normal
    reportingController: example.com/deployer
    reportingInstance: one
