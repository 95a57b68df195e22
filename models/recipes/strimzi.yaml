- name: Strimzi
  for: kafka.strimzi.io/Kafka
  versions: 0.45 to 1.2
  source: https://github.com/strimzi/strimzi-kafka-operator/tree/1.2.0/cluster-operator/src/main/java/io/strimzi/operator/cluster
  operator: /strimzi/operator[:@]|strimzi-rhel\d-operator
  harmless: clientsCa clusterCa jmxTrans maintenanceTimeWindows
  let:
    own:
      - $(objects('kafka.strimzi.io/KafkaNodePool') | sort(attribute='metadata.name') | list)
    pooled:
      - {$for: one in own, $if: "one.metadata.labels['strimzi.io/cluster'] == name", pool: $(one)}
    pools:
      - {$for: one in pooled, name: $(one.pool.metadata.name), spec: $(one.pool.spec), roles: $(one.pool.spec.roles),
         labels: $(one.pool.metadata.labels), size: $(count(one.pool.spec.replicas))}
      - {$if: not pooled and spec.kafka.replicas, name: kafka, spec: $(spec.kafka), roles: [broker],
          size: $(count(spec.kafka.replicas))}
    sizes:
      - $for: pool in pools
        all: $(pool.size)
        brokers: $(pool.size if 'broker' in pool.roles else 0)
        controllers: $(pool.size if 'controller' in pool.roles else 0)
        both: $(pool.size if 'broker' in pool.roles and 'controller' in pool.roles else 0)
    nodes: $(sizes | sum(attribute='all'))
    brokers: $(sizes | sum(attribute='brokers'))
    controllers: $(sizes | sum(attribute='controllers'))
    both: $(sizes | sum(attribute='both'))
    copies: $(spec.kafka.config['default.replication.factor'] | default(1) | int)
    in_sync: $(spec.kafka.config['min.insync.replicas'] | default(1) | int)
    # With no copy to spare, each broker is needed for some partition.
    writers: $(brokers if 1 < in_sync == copies else [in_sync, brokers] | min)
    kafka: {strimzi.io/cluster: $(name), strimzi.io/kind: Kafka, strimzi.io/name: $(name)-kafka}
    zookeeper: {strimzi.io/cluster: $(name), strimzi.io/kind: Kafka, strimzi.io/name: $(name)-zookeeper}
    variables: $(operator[0].spec.template.spec.containers[0].env | default([]))
    budgets: "$({'name': 'STRIMZI_POD_DISRUPTION_BUDGET_GENERATION', 'value': 'false' | hidden} not in variables)"
    spare: $(spec.kafka.template.podDisruptionBudget.maxUnavailable | default(1))
    cleaner: $(objects('Deployment', 'strimzi-drain-cleaner', '*'))
    # Since 0.49, a rack no longer spreads the pods. ZooKeeper, or a Kafka without pools, shows an older version.
    image: $(operator[0].spec.template.spec.containers[0].image)
    spreads: $(image | find(':0[.]([1-3][0-9]|4[0-8])[.]') or spec.zookeeper or not pooled)
    racks:
      - $if: spreads and spec.kafka.rack.topologyKey
        weight: 100
        podAffinityTerm: {topologyKey: $(spec.kafka.rack.topologyKey), labelSelector: {matchLabels: $(kafka)}}
    probe: {exec: {command: [/opt/kafka/probe]}, initialDelaySeconds: 15, timeoutSeconds: 5}
    ports:
      - {name: tcp-replication, port: 9091}
      - {$for: one in spec.kafka.listeners, $if: one.type == 'internal', name: tcp-$(one.name), port: $(one.port)}
  uses: ["$(pooled | default([]) | map(attribute='pool'))"]
  checks:
    - $if: not pools
      level: unknown
      say: no KafkaNodePool of these files has the label strimzi.io/cluster=$(name), so its pods are not known
      hint: pass its node pools too
    - $if: pools and not brokers
      say: Strimzi refuses a Kafka without brokers
      hint: give a KafkaNodePool the role broker, and replicas
    - $if: pooled and not controllers and not spec.zookeeper
      say: Strimzi refuses a Kafka without controllers
      hint: give a KafkaNodePool the role controller, and replicas
    - $for: key in ['default.replication.factor', 'offsets.topic.replication.factor',
        'transaction.state.log.replication.factor', 'transaction.state.log.min.isr']
      $if: 0 < brokers < spec.kafka.config[key] | default(1) | int
      at: $(spec.kafka.config)
      say: Strimzi refuses a $(key) above the number of brokers, $(brokers)
      hint: lower it, or add brokers
  fixed:  # documentation/assemblies/deploying/assembly-kraft-mode.adoc
    - $if: not spec.zookeeper
      $let: {voters: [{$for: it in pools, $if: "it.size and 'controller' in it.roles", n: $(it.size) in $(it.name)}]}
      say: the controllers
      at: $(voters | join(' and ', attribute='n'))
      hint: keep these pools as they are, and add brokers in a pool of their own. Other controllers need a new cluster
    - {$for: pool in pools, say: the type of storage of $(pool.name), at: $(pool.spec.storage.type),
       hint: "for other storage, move the partitions to a new pool of brokers; controllers need a new cluster"}
  makes:
    - $for: pool in pools
      $let:
        template: $(pool.spec.template.pod or spec.kafka.template.pod)
        selector: "$(kafka | merge({'strimzi.io/pool-name': pool.name}))"
        broker: $('broker' in pool.roles)
        votes: $('controller' in pool.roles)
        disks: $(pool.spec.storage.volumes if pool.spec.storage.type == 'jbod' else [pool.spec.storage])
      kind: StatefulSet  # for bare pods of the same names
      metadata: {name: $(name)-$(pool.name)}
      spec:
        replicas: $(pool.size + 0)  # a sum has no origin, so --fix does not scale the pool
        ordinals: {start: "$(sizes[:index] | sum(attribute='all'))"}
        serviceName: $(name)-kafka-brokers
        podManagementPolicy: Parallel
        updateStrategy: {type: OnDelete}
        selector: {matchLabels: $(selector)}
        template:
          metadata:
            annotations: $(template.metadata.annotations)
            labels:
              $merge: pool.labels | default({}) | merge(template.metadata.labels) | merge(selector)
              strimzi.io/component-type: kafka
              strimzi.io/broker-role: $(broker | string | lower)
              strimzi.io/controller-role: $(votes | string | lower)
              app.kubernetes.io/name: kafka
              app.kubernetes.io/instance: $(name)
              app.kubernetes.io/part-of: strimzi-$(name)
              app.kubernetes.io/managed-by: strimzi-cluster-operator
          spec:
            <<: &placed
              affinity: $(template.affinity)
              tolerations: $(template.tolerations)
              topologySpreadConstraints: $(template.topologySpreadConstraints)
              priorityClassName: $(template.priorityClassName)
              schedulerName: $(template.schedulerName)
              terminationGracePeriodSeconds: $(template.terminationGracePeriodSeconds)
            $merge: >-
              {'affinity': {'podAntiAffinity': {'preferredDuringSchedulingIgnoredDuringExecution':
              template.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution | default([])
              + racks} } } if racks else none
            containers:
              - name: kafka
                image: $(spec.kafka.image or 'strimzi/kafka:' + spec.kafka.version | default('latest') | string)
                securityContext: $(restricted)
                resources: $(pool.spec.resources or spec.kafka.resources)
                env: [{$if: brokers > 1, name: KAFKA_CONTROLLER_QUORUM, value: ""}]
                ports:
                  - {$if: votes, name: tcp-ctrlplane, containerPort: 9090}
                  - {$if: broker, name: tcp-replication, containerPort: 9091}
                  - {$for: one in spec.kafka.listeners, $if: broker, containerPort: $(one.port)}
                readinessProbe: $(probe | merge(spec.kafka.readinessProbe))
                livenessProbe:
                  "$(probe | merge({'exec': {'command': ['pgrep', 'java']} }) | merge(spec.kafka.livenessProbe))"
                volumeMounts: [{name: data-0, mountPath: /var/lib/kafka/data}]
            volumes: &volumes
              - {$for: disk in disks, $if: disk.type != 'persistent-claim', name: data-$(index), emptyDir: {}}
        volumeClaimTemplates: &claims
          - $for: disk in disks
            $if: disk.type == 'persistent-claim'
            metadata: {name: data-$(index)}
            spec: {accessModes: [ReadWriteOnce], storageClassName: $(disk.class),
              resources: {requests: {storage: $(disk.size)}}}
      runs:
        operator: [creates, rolls]
        group: $('controllers' if votes else 'brokers')
        quorum:
          $([controllers // 2 + 1, writers if both == brokers else 0] | max if votes else [writers - both, 1] | max)
    - $if: spec.zookeeper
      $let: {template: $(spec.zookeeper.template.pod), disks: [$(spec.zookeeper.storage)]}
      kind: StatefulSet
      metadata: {name: $(name)-zookeeper}
      spec:
        replicas: $(count(spec.zookeeper.replicas))
        serviceName: $(name)-zookeeper-nodes
        podManagementPolicy: Parallel
        updateStrategy: {type: OnDelete}
        selector: {matchLabels: $(zookeeper)}
        template:
          metadata: {labels: {$merge: template.metadata.labels | merge(zookeeper), app.kubernetes.io/name: zookeeper}}
          spec:
            <<: *placed
            containers:
              - name: zookeeper
                image: strimzi/zookeeper
                securityContext: $(restricted)
                resources: $(spec.zookeeper.resources)
                ports: [{name: tcp-clients, containerPort: 2181}]
                readinessProbe: $(probe | merge(spec.zookeeper.readinessProbe))
                livenessProbe: $(probe | merge(spec.zookeeper.livenessProbe))
                volumeMounts: [{name: data-0, mountPath: /var/lib/zookeeper}]
            volumes: *volumes
        volumeClaimTemplates: *claims
      runs: {operator: [creates, rolls], quorum: $(spec.zookeeper.replicas // 2 + 1)}
    - kind: Service
      metadata: {name: $(name)-kafka-bootstrap}
      spec: {selector: {$merge: kafka, strimzi.io/broker-role: "true"}, ports: $(ports)}
    - kind: Service
      metadata: {name: $(name)-kafka-brokers}
      spec: {clusterIP: None, publishNotReadyAddresses: true, selector: $(kafka), ports: $(ports)}
    - $for: one in spec.kafka.listeners
      $if: one.type != 'internal'
      kind: Service
      metadata: {name: $(name)-kafka-$(one.name)-bootstrap}
      spec: {selector: {$merge: kafka, strimzi.io/broker-role: "true"}, ports: [{port: $(one.port)}]}
    - $if: budgets
      kind: PodDisruptionBudget
      metadata: {name: $(name)-kafka}
      spec: {minAvailable: "$([0, nodes - (1 if cleaner else spare)] | max)", selector: {matchLabels: $(kafka)}}
    - $if: budgets and spec.zookeeper
      kind: PodDisruptionBudget
      metadata: {name: $(name)-zookeeper}
      spec:
        minAvailable: $([0, spec.zookeeper.replicas - (1 if cleaner
          else spec.zookeeper.template.podDisruptionBudget.maxUnavailable | default(1))] | max)
        selector: {matchLabels: $(zookeeper)}
    # No message passes these, so they only take room.
    - $for: part in [{'name':'entity-operator', 'of':spec.entityOperator}, {'name':'cruise-control',
        'of':spec.cruiseControl},
        {'name':'kafka-exporter', 'of':spec.kafkaExporter}]
      $if: part.of is mapping
      $let:
        template: $(part.of.template.pod)
        selector: {strimzi.io/cluster: $(name), strimzi.io/kind: Kafka, strimzi.io/name: $(name)-$(part.name)}
      kind: Deployment
      metadata: {name: $(name)-$(part.name)}
      spec:
        strategy: {type: Recreate}
        selector: {matchLabels: $(selector)}
        template:
          metadata: {labels: $(selector)}
          spec:
            <<: *placed
            containers:
              - name: $(part.name)
                image: strimzi/$(part.name)
                securityContext: $(restricted)
                resources: $(part.of.resources or part.of.topicOperator.resources)
      runs: {assumes: {outage_s: 1.0e+9}}
  advice:
    - $if: spare == 0
      rules: [KC203]
      level: warning
      say: >-
        set `kafka.template.podDisruptionBudget.maxUnavailable: 1`, unless Strimzi's Drain Cleaner runs in the cluster:
        only that moves the pods of a budget of 0
      fix: [{field: $(spec.kafka.template.podDisruptionBudget.maxUnavailable), to: 1}]
    - rules: [KC203]
      say: >-
        one budget covers all node pools, so a second pod on a node waits until the first runs elsewhere: keep the pods
        on different nodes (`template.pod.affinity`), or have another node that can take their disks
    - $if: spare > 1
      rules: [KC202, KC214]
      faults: [drain]
      say: "set `kafka.template.podDisruptionBudget.maxUnavailable: 1`"
      fix: [{field: $(spec.kafka.template.podDisruptionBudget.maxUnavailable), to: 1}]
    - $for: pool in pools
      $if: "'broker' in pool.roles and 1 < brokers == writers"
      rules: [KC202, KC214]
      about: [$(name)-$(pool.name)]
      say: >-
        a write with acks=all needs $(in_sync) copies in sync, and none is to spare: run more brokers than
        min.insync.replicas (add them in a pool without controllers), and give the topics more copies than that
    - $for: pool in pools
      $if: ('controller' in pool.roles and controllers < 3) or brokers == pool.size == 1
      rules: [KC202, KC214, KC240]
      about: [$(name)-$(pool.name)]
      say: >-
        $('three controllers need a new cluster, as Strimzi cannot scale them: create one and copy the topics to it'
        if 'controller' in pool.roles else 'set `replicas: 3` for ' + pool.name + ', and replicate the topics')
    - {rules: [KC210], level: info, say: "raise `zookeeper.livenessProbe.initialDelaySeconds`",
        about: [$(name)-zookeeper]}
    - rules: [KC214]
      say: >-
        keep the node pools in different zones and on different nodes: see `affinity` and `topologySpreadConstraints` in
        the `template.pod` of each
    - {rules: [KC213], say: "Strimzi can't change the type of storage: move the partitions to a new pool of brokers with
        `storage: {type: persistent-claim, size: …}`. Controllers and ZooKeeper need a new cluster"}
    - {rules: [KC205], level: info, say: "nothing: Kafka's clients try another broker"}
