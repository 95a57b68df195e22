- name: Zalando's postgres-operator
  for: acid.zalan.do/postgresql
  versions: "2.0"
  source: https://github.com/zalando/postgres-operator/blob/v2.0.1/pkg/cluster/k8sres.go
  operator: /postgres-operator[:@]
  harmless: >-
    allowedSourceRanges clone databases enable*LoadBalancer enable*NodePort enableLogicalBackup enableShmVolume env
    envFrom logicalBackup* *NodePort *erviceAnnotations postgresql preparedDatabases spilo* standby streams tls users*
    init_containers
  let:
    # The operator's configuration. Without one in the files, the defaults of its chart apply.
    nested: $(objects('acid.zalan.do/OperatorConfiguration', none, '*')[0].configuration)
    config: >-
      $({} | merge(objects('ConfigMap', 'postgres-operator', '*')[0].data) | merge(nested) | merge(nested.kubernetes)
      | merge(nested.postgres_pod_resources) | merge(nested.connection_pooler))
    asked: $(count(spec.numberOfInstances))
    most: $(config.max_instances | default(-1) | int)
    exempt: >-
      $(resource.metadata.annotations[config.ignore_instance_limits_annotation_key | default('')] == 'true'
      or (spec.standby and asked == 1))
    instances:
      $(asked if exempt else [most if 0 <= most < asked else asked, config.min_instances | default(-1) | int] | max)
    # The operator itself has no default limits.
    limits: >-
      $(config or {'default_cpu_limit': '1', 'default_memory_limit': '500Mi',
      'connection_pooler_default_cpu_limit': '1', 'connection_pooler_default_memory_limit': '100Mi'})
    stated: .*[1-9].*  # "0" and "null" mean none
    # Outside these, the switchover from a cordoned node is put off (pod.go).
    windows: >-
      $(config.enable_maintenance_windows | string | lower != 'false'
      and (spec.maintenanceWindows or config.maintenance_windows))
    own: {application: spilo, cluster-name: $(name)}
    role: $(config.pod_role_label or 'spilo-role')
    strict: $(spec.patroni.synchronous_mode and spec.patroni.synchronous_mode_strict)
    standbys: $(spec.patroni.synchronous_node_count | default(1) if strict else 0)
    budgeted: $(config.enable_pod_disruption_budget | string | lower != 'false' and instances > 0)
    soft: $(config.pod_antiaffinity_preferred_during_scheduling | string | lower == 'true')
    apart:
      $if: config.enable_pod_antiaffinity | string | lower == 'true'
      topologyKey: $(config.pod_antiaffinity_topology_key or 'kubernetes.io/hostname')
      labelSelector: {matchLabels: $(own)}
  checks:
    - $if: spec.numberOfInstances is undefined or not spec.volume.size
      say: the operator refuses a postgresql without numberOfInstances or volume.size
      hint: set both
  makes:
    - kind: StatefulSet
      metadata: {name: $(name)}
      spec:
        $merge: "{'replicas': instances} if instances != asked else none"
        replicas: $(asked)
        serviceName: $(name)
        podManagementPolicy: $('Parallel' if config.pod_management_policy == 'parallel' else 'OrderedReady')
        updateStrategy: {type: OnDelete}
        selector: {matchLabels: $(own)}
        template:
          metadata: {labels: {$merge: own, team: $(spec.teamId)}, annotations: $(spec.podAnnotations)}
          spec:
            terminationGracePeriodSeconds: $(config.pod_terminate_grace_period | default(300) | seconds)
            tolerations: $(spec.tolerations)
            topologySpreadConstraints: $(spec.topologySpreadConstraints)
            priorityClassName: $(spec.podPriorityClassName)
            schedulerName: $(spec.schedulerName)
            affinity: &affinity
              nodeAffinity: $(spec.nodeAffinity)
              podAntiAffinity:
                requiredDuringSchedulingIgnoredDuringExecution: [$(none if soft else apart)]
                preferredDuringSchedulingIgnoredDuringExecution:
                  [{$if: apart and soft, weight: 1, podAffinityTerm: $(apart)}]
            initContainers: $(spec.initContainers)
            containers:
              - name: postgres
                image: $(spec.dockerImage or 'zalando/spilo')
                securityContext: $(restricted)
                $let: {given: $(spec.resources), prefix: default_, usual_cpu: 100m}
                resources: &resources
                  $let:
                    cpu: $(given.requests.cpu or config[prefix + 'cpu_request'] or usual_cpu)
                    memory: $(given.requests.memory or config[prefix + 'memory_request'] or '100Mi')
                    cpu_limit: $(given.limits.cpu or limits[prefix + 'cpu_limit'] | find(stated) or none)
                    memory_limit: $(given.limits.memory or limits[prefix + 'memory_limit'] | find(stated) or none)
                    raised:  # to the request
                      cpu: $(cpu if cpu_limit and cpu_limit | milli < cpu | milli else none)
                      memory: $(memory if memory_limit and memory_limit | milli < memory | milli else none)
                  requests: {cpu: $(cpu), memory: $(memory)}
                  limits: {cpu: $(cpu_limit), memory: $(memory_limit), $merge: raised}
                env: [{$if: instances > 1, name: KUBERNETES_SCOPE_LABEL, value: ""}, {name: PGDATA,
                  value: /home/postgres/pgdata/pgroot}]
                ports: [{containerPort: 8008}, {containerPort: 5432}]
                livenessProbe: $(spec.livenessProbe)
                readinessProbe:
                  $if: config.enable_readiness_probe | string | lower == 'true'
                  httpGet: {path: /readiness, port: 8008}
                  initialDelaySeconds: 6
                  timeoutSeconds: 5
                volumeMounts: [{name: pgdata, mountPath: /home/postgres/pgdata}]
              - {$for: one in spec.sidecars, name: $(one.name), image: zalando/sidecar, resources: *resources,
                  securityContext: $(restricted), $let: {given: $(one.resources), prefix: default_, usual_cpu: 100m}}
            volumes: [{$for: one in spec.additionalVolumes, $merge: one.volumeSource, name: $(one.name)}]
        volumeClaimTemplates:
          - metadata: {name: pgdata}
            spec:
              accessModes: [ReadWriteOnce]
              storageClassName: $(spec.volume.storageClass)
              resources: {requests: {storage: $(spec.volume.size)}}
      runs:
        operator: [rolls, $(none if windows else 'switches-over'), switches-before-rolling, deletes-lone-leader,
          ignores-taints]
        quorum: $(standbys + 1)
        assumes:  # Patroni elects by itself
          leader_labels: {$(role): master}
          follower_labels: {$(role): replica}
          takeover_s: $(spec.patroni.ttl | default(30))
    - $for: one in [{'suffix':'', 'role':'master'}, {'suffix':'-repl', 'role':'replica'}]
      kind: Service
      metadata: {name: $(name)$(one.suffix)}
      spec: {selector: {$merge: own, $(role): $(one.role)}, ports: [{name: postgresql, port: 5432}]}
    - $if: budgeted
      kind: PodDisruptionBudget
      metadata: {name: postgres-$(name)-pdb}
      spec:
        minAvailable: 1
        selector: {matchLabels: {$merge: own, $(role): $(none
          if config.pdb_master_label_selector | string | lower == 'false' else 'master')}}
    - $for: one in [{'suffix':'', 'on':spec.enableConnectionPooler | default(spec.connectionPooler is mapping)},
        {'suffix':'-repl', 'on':spec.enableReplicaConnectionPooler}]
      $if: one.on
      $let: {pooler: {application: db-connection-pooler, cluster-name: $(name),
        connection-pooler: $(name)-pooler$(one.suffix)}}
      kind: Deployment
      metadata: {name: $(name)-pooler$(one.suffix)}
      spec:
        replicas: $(count(spec.connectionPooler.numberOfInstances, 2))
        selector: {matchLabels: $(pooler)}
        template:
          metadata: {labels: $(pooler)}
          spec:
            tolerations: $(spec.tolerations)
            $let: {apart: {$if: apart, topologyKey: $(apart.topologyKey), labelSelector: {matchLabels: $(pooler)}}}
            affinity: *affinity
            containers:
              - name: connection-pooler
                image: zalando/pgbouncer
                securityContext: $(restricted)
                $let: {given: $(spec.connectionPooler.resources), prefix: connection_pooler_default_, usual_cpu: 500m}
                resources: *resources
                env: [{name: PGHOST, value: $(name)$(one.suffix)}]
                readinessProbe: {tcpSocket: {port: 5432}}
    - $for: one in [{'suffix':'', 'on':spec.enableConnectionPooler | default(spec.connectionPooler is mapping)},
        {'suffix':'-repl', 'on':spec.enableReplicaConnectionPooler}]
      $if: one.on
      kind: Service
      metadata: {name: $(name)-pooler$(one.suffix)}
      spec: {selector: {connection-pooler: $(name)-pooler$(one.suffix)}, ports: [{port: 5432}]}
  advice:
    - $if: windows and instances > 1
      rules: [KC203]
      level: warning
      say: >-
        outside its maintenance windows, the operator puts off the switchover that a drain needs: cordon and drain nodes
        within a window, or run `patronictl switchover` first
    - $if: strict and instances < standbys + 2
      rules: [KC202]
      say: >-
        with synchronous_mode_strict, writes stop without a standby: set `numberOfInstances: $(standbys + 2)`,
        or `patroni.synchronous_mode_strict: false`
      fix: [{field: $(spec.numberOfInstances), to: $(standbys + 2)}]
    - $if: instances == 1
      rules: [KC202, KC240]
      say: "set `numberOfInstances: 2`, so that a replica can take over;
        or set the allowed downtime in kchaos.yaml (outage_s)"
      fix: [{field: $(spec.numberOfInstances), to: 2}]
    - $if: config.enable_readiness_probe | string | lower != 'true'
      rules: [KC202]
      faults: [drain]
      level: warning
      say: "set `enable_readiness_probe: true` in the operator's configuration"
    - $if: not apart
      rules: [KC202, KC329]
      say: "set `enable_pod_antiaffinity: true` in the operator's configuration, with a `pod_antiaffinity_topology_key`"
    - {rules: [KC205], level: info, say: "nothing, if clients reconnect. A switchover
        or a restart ends their connections"}
