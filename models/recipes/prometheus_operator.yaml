- &prometheus
  name: the Prometheus operator
  for: monitoring.coreos.com/Prometheus
  versions: "0.94"
  source: https://github.com/prometheus-operator/prometheus-operator/tree/v0.94.2/pkg
  harmless: >-
    additional* alert* allow* apiserverConfig arbitrary* automount* baseImage *Limit cluster* configMaps configSecret
    convert* disable* dns* enable* enforced* evaluationInterval excluded* exemplars external* force* grpc* hostAliases
    hostUsers ignore* imagePull* keepDropped* labels limits log* name* objectStorage* otlp override* paused
    *Selector podTargetLabels prometheus* query* reloadStrategy remote* replicaExternalLabelName resendDelay retention*
    routePrefix rule* runtime scrape* secrets securityContext serviceDiscoveryRole sha shardRetentionPolicy tag
    tracing* tsdb volumeMounts volumes walCompression web
  let:
    app: prometheus
    shards: $(count(spec.shards, 1))
    port: 9090
    grace: 600
    data: {volume: prometheus-$(name)-db, path: /prometheus}
    tries: $(-(-(spec.maximumStartupDurationSeconds or 900) // 60))
    image: prometheus/prometheus
    requests:
    probes:
      startupProbe:
        httpGet: {path: /-/ready, port: 9090}
        timeoutSeconds: 3
        failureThreshold: $(tries if spec.maximumStartupDurationSeconds else 60)
        periodSeconds: $(-(-spec.maximumStartupDurationSeconds // tries) if spec.maximumStartupDurationSeconds else 15)
      readinessProbe: {httpGet: {path: /-/ready, port: 9090}, timeoutSeconds: 3, periodSeconds: 5}
      livenessProbe: {httpGet: {path: /-/healthy, port: 9090}, timeoutSeconds: 3, periodSeconds: 5, failureThreshold: 6}
  checks:
    - $if: spec.shardingStrategy.mode == 'Topology'
      level: unknown
      at: $(spec.shardingStrategy)
      say: the recipe does not know where spec.shardingStrategy puts its shards
      hint: pass the objects that the operator creates, or accept KC311 in kchaos.yaml
    - $if: app == 'thanos-ruler' and not (spec.queryEndpoints or spec.queryConfig)
      say: the Prometheus operator makes no pod for a ThanosRuler that has nothing to query
      hint: set queryEndpoints or queryConfig
    - $if: app == 'alertmanager' and spec.storage.emptyDir is mapping and spec.storage.volumeClaimTemplate.metadata.name
      at: $(spec.storage)
      say: with both an emptyDir and a named volumeClaimTemplate, the operator makes a StatefulSet that is refused
      hint: keep one of them
  makes:
    - $for: shard in range(shards)
      $let:
        group:
          app.kubernetes.io/name: $(app)
          app.kubernetes.io/instance: $(name)
          app.kubernetes.io/managed-by: prometheus-operator
          $(app): $(name)
          operator.prometheus.io/name: $(name if app == 'prometheus' else none)
        own: "$(group | merge({'operator.prometheus.io/shard': shard | string} if app == 'prometheus' else none))"
        claim:
          $(none if spec.storage.emptyDir is mapping or spec.storage.ephemeral else spec.storage.volumeClaimTemplate)
        volume: $(claim.metadata.name or data.volume)
      kind: StatefulSet
      metadata: {name: "$(app)-$(name)$('-shard-%d' % shard if shard else '')"}
      spec:
        replicas: $(count(spec.replicas, 1))
        serviceName: $(spec.serviceName or app + '-operated')
        podManagementPolicy: $(spec.podManagementPolicy or 'Parallel')
        updateStrategy: $(spec.updateStrategy)
        minReadySeconds: $(spec.minReadySeconds)
        persistentVolumeClaimRetentionPolicy: $(spec.persistentVolumeClaimRetentionPolicy)
        selector: {matchLabels: $(own)}
        template:
          metadata:
            labels: $(spec.podMetadata.labels | default({}) | merge(own))
            annotations: $(spec.podMetadata.annotations)
          spec:
            $merge: "{'containers': spec.containers}"
            terminationGracePeriodSeconds: $(spec.terminationGracePeriodSeconds | default(grace))
            serviceAccountName: $(spec.serviceAccountName)
            hostNetwork: $(spec.hostNetwork)
            affinity: $(spec.affinity)
            nodeSelector: $(spec.nodeSelector)
            tolerations: $(spec.tolerations)
            priorityClassName: $(spec.priorityClassName)
            schedulerName: $(spec.schedulerName)
            topologySpreadConstraints:
              - $for: one in spec.topologySpreadConstraints
                maxSkew: $(one.maxSkew)
                minDomains: $(one.minDomains)
                topologyKey: $(one.topologyKey)
                whenUnsatisfiable: $(one.whenUnsatisfiable)
                matchLabelKeys: $(one.matchLabelKeys)
                nodeAffinityPolicy: $(one.nodeAffinityPolicy)
                nodeTaintsPolicy: $(one.nodeTaintsPolicy)
                labelSelector:
                  $merge: one.labelSelector
                  matchLabels: "$({'OnShard': own, 'OnResource': group}[one.additionalLabelSelectors | default('')])"
            initContainers:
              - $for: one in spec.initContainers
                $if: one.image
                $merge: one
            containers:
              - $merge: probes
                name: $(app)
                image: $(spec.image or image + ':' + spec.version | default('latest'))
                securityContext: $(restricted)
                resources: $(spec.resources or requests)
                ports: [{$if: not spec.listenLocal, name: $(spec.portName or 'web'), containerPort: $(port)}]
                volumeMounts: [{name: $(volume), mountPath: $(data.path)}]
              - name: config-reloader
                image: prometheus-operator/prometheus-config-reloader
                securityContext: $(restricted)
                resources: {requests: {cpu: 10m, memory: 50Mi}, limits: {cpu: 10m, memory: 50Mi}}
                ports: [{name: reloader-web, containerPort: 8080}]
              - $if: spec.thanos is mapping
                name: thanos-sidecar
                image: $(spec.thanos.image or 'thanos/thanos')
                securityContext: $(restricted)
                resources: $(spec.thanos.resources)
                ports: [{name: http, containerPort: 10902}, {name: grpc, containerPort: 10901}]
            volumes:
              - {$if: not claim, name: $(volume), ephemeral: $(spec.storage.ephemeral),
                 emptyDir: "$(none if spec.storage.ephemeral else spec.storage.emptyDir or {})"}
        volumeClaimTemplates:
          - {$if: claim, metadata: {name: $(volume)}, spec: {$merge: claim.spec, accessModes: [ReadWriteOnce]}}
      runs: {quorum: 1}
    - $if: not spec.serviceName
      kind: Service
      metadata: {name: $(app)-operated}
      spec:
        clusterIP: None
        publishNotReadyAddresses: $(true if app == 'alertmanager' else none)
        selector: {app.kubernetes.io/name: $(app)}
        ports: [{name: $(spec.portName or 'web'), port: $(port)}]
  advice:
    - $if: count(spec.replicas, 1) == 1
      rules: [KC202, KC240]
      say: "set `replicas: 2`: each is a full copy. Or set the allowed downtime in kchaos.yaml (outage_s)"
      fix: [{field: $(spec.replicas), to: 2}]
    - rules: [KC213]
      say: set `storage.volumeClaimTemplate`. Copy the existing data out first, as all pods are replaced at once
      fix: [{field: $(spec.storage), to: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 10Gi}}}}}}]
    - rules: [KC205]
      level: info
      say: "nothing, if clients try again: the operator gives its pods no preStop hook"

- <<: *prometheus
  for: monitoring.coreos.com/Alertmanager
  let:
    app: alertmanager
    shards: 1
    port: 9093
    grace: 120
    data: {volume: alertmanager-$(name)-db, path: /alertmanager}
    image: prometheus/alertmanager
    requests: {requests: {memory: 200Mi}}
    probes:
      $if: not spec.listenLocal
      readinessProbe:
        {httpGet: {path: /-/ready, port: 9093}, initialDelaySeconds: 3, timeoutSeconds: 3, periodSeconds: 5,
          failureThreshold: 10}
      livenessProbe: {httpGet: {path: /-/healthy, port: 9093}, timeoutSeconds: 3, failureThreshold: 10}

- <<: *prometheus
  for: monitoring.coreos.com/ThanosRuler
  let:
    app: thanos-ruler
    shards: 1
    port: 10902
    grace: 120
    data: {volume: thanos-ruler-$(name)-data, path: /thanos/data}
    image: thanos/thanos
    requests: {requests: {memory: 200Mi}}
    probes:
