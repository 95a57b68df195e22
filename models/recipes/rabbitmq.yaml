- name: RabbitMQ's cluster operator
  for: rabbitmq.com/RabbitmqCluster
  versions: "2.22"
  source: https://github.com/rabbitmq/cluster-operator/tree/v2.22.3/internal/resource
  harmless: autoEnableAllFeatureFlags delayStartSeconds imagePullSecrets secretBackend skipPostDeploySteps tls
  let:
    replicas: $(count(spec.replicas, 1))
    own: {app.kubernetes.io/name: $(name)}
    size: $(spec.persistence.storage | default('10Gi'))
    kept: $(size | string | find('[1-9]'))
    pauses: $(not spec.rabbitmq.additionalConfig | find('cluster_partition_handling *= *(ignore|autoheal)'))
    plugin_ports:
      {rabbitmq_mqtt: 1883, rabbitmq_web_mqtt: 15675, rabbitmq_stomp: 61613, rabbitmq_web_stomp: 15674,
        rabbitmq_stream: 5552}
  fixed: [{say: the storage, at: "$('persistent' if kept else 'ephemeral')", hint: move to a new cluster}]
  makes:
    - kind: StatefulSet
      metadata: {name: $(name)-server}
      spec:
        $merge: spec.override.statefulSet.spec
        replicas: $(replicas)
        serviceName: $(name)-nodes
        podManagementPolicy: Parallel
        selector: {matchLabels: $(own)}
        template:
          metadata:
            labels: {$merge: own, app.kubernetes.io/component: rabbitmq, app.kubernetes.io/part-of: rabbitmq}
          spec:
            terminationGracePeriodSeconds: $(spec.terminationGracePeriodSeconds | default(604800))
            affinity: $(spec.affinity)
            tolerations: $(spec.tolerations)
            topologySpreadConstraints:
              - $if: resource.metadata.annotations['rabbitmq.com/disable-default-topology-spread-constraints'] != 'true'
                maxSkew: 1
                topologyKey: topology.kubernetes.io/zone
                whenUnsatisfiable: ScheduleAnyway
                labelSelector: {matchLabels: $(own)}
            initContainers:
              - $if: "'setup-container' in spec.override.statefulSet.spec.template.spec.initContainers
                  | map(attribute='name')"
                name: setup-container
                image: rabbitmq/setup
                securityContext: $(restricted)
            containers:
              - name: rabbitmq
                image: $(spec.image or 'rabbitmq:management')
                securityContext: $(restricted)
                resources: "$(spec.resources | default({'requests': {'cpu': 1, 'memory': '2Gi'}, 'limits': {'cpu': 2,
                  'memory': '2Gi'}}))"
                env: [{$if: replicas > 1, name: K8S_SERVICE_NAME, value: ""}]
                ports:
                  - {name: epmd, containerPort: 4369}
                  - {name: amqp, containerPort: 5672}
                  - {name: management, containerPort: 15672}
                  - {name: prometheus, containerPort: 15692}
                startupProbe:
                  httpGet: {path: /api/health/checks/reached-target-cluster-size, port: management}
                  initialDelaySeconds: 10
                  timeoutSeconds: 5
                  failureThreshold: 30
                readinessProbe: {tcpSocket: {port: amqp}, initialDelaySeconds: 10, timeoutSeconds: 5}
                lifecycle: {preStop: {exec: {command: [rabbitmq-upgrade, drain]}}}
                volumeMounts: [{name: persistence, mountPath: /var/lib/rabbitmq}]
            volumes: [{$if: not kept, name: persistence, emptyDir: {}}]
        volumeClaimTemplates:
          - $if: kept
            metadata: {name: persistence}
            spec:
              accessModes: [ReadWriteOnce]
              storageClassName: $(spec.persistence.storageClassName)
              resources: {requests: {storage: $(size)}}
      runs: {quorum: $(replicas // 2 + 1 if pauses else 1)}
    - kind: Service
      metadata: {name: $(name)}
      spec:
        $merge: spec.override.service.spec
        type: $(spec.service.type)
        selector: $(own)
        ports:
          - {name: amqp, port: 5672}
          - {name: management, port: 15672}
          - {name: prometheus, port: 15692}
          - {$if: spec.tls.secretName, name: amqps, port: 5671}
          - {$if: spec.tls.secretName, name: management-tls, port: 15671}
          - $for: plugin in spec.rabbitmq.additionalPlugins
            $let: {port: "$(plugin_ports[plugin])"}
            $if: port
            name: $(plugin[9:] | replace('_', '-'))
            port: $(port)
    - kind: Service
      metadata: {name: $(name)-nodes}
      spec:
        clusterIP: None
        publishNotReadyAddresses: true
        selector: $(own)
        ports: [{name: epmd, port: 4369}, {name: cluster-rpc, port: 25672}]
  advice:
    - $if: replicas < 3
      rules: [KC202, KC240]
      say: "set `replicas: 3`, and use quorum queues$(': of two nodes, each pauses without the other' if replicas == 2
        else '')"
      fix: [{field: $(spec.replicas), to: 3}]
    - {rules: [KC213], say: "move to a new cluster whose `persistence.storage` has a size: this one can't get disks"}
    - {rules: [KC205], level: info, say: "nothing, if clients reconnect. A restart ends their connections"}
