# The budget is that of the basic licence, while the cluster is green.
- name: ECK
  for: elasticsearch.k8s.elastic.co/Elasticsearch
  versions: "3.5"
  source: https://github.com/elastic/cloud-on-k8s/tree/v3.5.0/pkg/controller/elasticsearch
  operator: /eck-operator[\w-]*[:@]
  harmless: >-
    auth monitoring remoteCluster* revisionHistoryLimit secureSettings serviceAccountName transport updateStrategy
    volumeClaimDeletePolicy
  let:
    cluster: {elasticsearch.k8s.elastic.co/cluster-name: $(name)}
    all: {$merge: cluster, common.k8s.elastic.co/type: elasticsearch}
    sets:
      - $for: one in spec.nodeSets
        $let:
          node: $(one.config.node)
          roles: "$(one.config['node.roles'] | default(node.roles) | default(['master', 'data', 'ingest']))"
          size: $(count(one.count))
        of: $(one)
        roles: $(roles | string)
        all: $(size)
        master: $(size if 'master' in roles and one.config['node.master'] | default(node.master) != false else 0)
        data: $(size if 'data' in roles | string and one.config['node.data'] | default(node.data) != false else 0)
        ingest: $(size if 'ingest' in roles and one.config['node.ingest'] | default(node.ingest) != false else 0)
    nodes: $(sets | sum(attribute='all'))
    masters: $(sets | sum(attribute='master'))
    lone: [{$for: "role in ['master', 'data', 'ingest']", $if: "nodes > 1 and sets | sum(attribute=role) == 1",
      role: $(role)}]
    budget: $(spec.podDisruptionBudget.spec)
  checks:
    - {$for: set in sets, $if: not set.of.name, at: $(set.of), say: a node set needs a name, hint: give it one}
    - $if: not masters
      at: $(spec.nodeSets)
      say: ECK refuses an Elasticsearch without a master node
      hint: give a node set the role master, and a count
  makes:
    - $for: set in sets
      $let:
        template: $(set.of.podTemplate)
        own: {$merge: all, elasticsearch.k8s.elastic.co/statefulset-name: $(name)-es-$(set.of.name)}
        image: $(spec.image or 'elasticsearch/elasticsearch:' + spec.version | string)
        has_disk: >-
          $('elasticsearch-data' in (template.spec.volumes | map(attribute='name') | list)
          + (set.of.volumeClaimTemplates | map(attribute='metadata.name') | list))
      kind: StatefulSet
      metadata: {name: $(name)-es-$(set.of.name)}
      spec:
        replicas: $(count(set.of.count))
        serviceName: $(name)-es-$(set.of.name)
        podManagementPolicy: Parallel
        updateStrategy: {type: OnDelete}
        selector: {matchLabels: $(own)}
        template:
          $merge: template
          metadata:
            labels:
              $merge: own
              elasticsearch.k8s.elastic.co/node-master: $('true' if set.master else 'false')
              elasticsearch.k8s.elastic.co/node-data: $('true' if set.data else 'false')
              elasticsearch.k8s.elastic.co/node-ingest: $('true' if set.ingest else 'false')
          spec:
            terminationGracePeriodSeconds: 180
            affinity:
              $if: template.spec.affinity is not mapping
              podAntiAffinity:
                preferredDuringSchedulingIgnoredDuringExecution:
                  - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname,
                      labelSelector: {matchLabels: $(cluster)}}}
            topologySpreadConstraints:
              - $if: set.of.zoneAwareness is mapping
                maxSkew: 1
                topologyKey: $(set.of.zoneAwareness.topologyKey or 'topology.kubernetes.io/zone')
                whenUnsatisfiable: DoNotSchedule
                labelSelector: {matchLabels: $(own)}
            initContainers: &with-images
              - {$for: one in template.spec.initContainers, name: $(one.name), image: eck/init}
            containers:
              - name: elasticsearch
                image: $(image)
                securityContext: $(restricted)
                resources: "$(set.of.resources or {'requests': {'memory': '2Gi'}, 'limits': {'memory': '2Gi'}})"
                env:
                  - {$if: nodes > 1, name: discovery.seed_hosts, value: ""}
                  - {name: node.roles, value: "$('master' if set.master else 'data' if set.data else 'ingest')"}
                ports: [{name: https, containerPort: 9200}, {name: transport, containerPort: 9300}]
                readinessProbe:
                  {exec: {command: [readiness-probe]}, initialDelaySeconds: 10, periodSeconds: 5, timeoutSeconds: 5}
                lifecycle: {preStop: {exec: {command: [sleep, "50"]}}}
                volumeMounts: [{$if: has_disk or not set.of.volumeClaimTemplates, name: elasticsearch-data,
                  mountPath: /usr/share/elasticsearch/data}]
        volumeClaimTemplates:
          - {$for: one in set.of.volumeClaimTemplates, $merge: one, spec: {accessModes: [ReadWriteOnce]}}
          - $if: not has_disk and not set.of.volumeClaimTemplates
            metadata: {name: elasticsearch-data}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
      runs:
        operator: [rolls]
        group: $('masters' if set.master else set.roles)
        quorum: $(masters // 2 + 1 if set.master else 1)
    - kind: Service
      metadata: {name: $(name)-es-http}
      spec: {$merge: spec.http.service.spec, selector: $(all), ports: [{$if: not spec.http.service.spec.ports,
        name: https, port: 9200}]}
    - kind: Service
      metadata: {name: $(name)-es-internal-http}
      spec: {selector: $(all), ports: [{name: https, port: 9200}]}
    - $if: spec.podDisruptionBudget != {}
      kind: PodDisruptionBudget
      metadata: {name: $(name)-es-default}
      spec: "$(budget or {'minAvailable': nodes if lone else nodes - 1, 'selector': {'matchLabels': cluster}})"
  advice:
    - $if: lone and not budget
      rules: [KC203]
      say: >-
        with the basic licence, ECK's default budget allows no eviction while there is only one $(lone[0].role) node:
        raise that node set's `count` to $(3 if lone[0].role == 'master' else 2), or set `podDisruptionBudget: {}`
      fix:
        - {$for: set in sets, $if: set.master == masters == 1, field: $(set.of.count), to: 3}
        - {$for: set in sets, $if: not set.master and set.all == 1, field: $(set.of.count), to: 2}
    - $if: not budget
      rules: [KC203]
      say: >-
        one budget covers all node sets, so a second pod on a node waits until the first runs elsewhere: keep the pods
        on different nodes (`podTemplate.spec.affinity`), or have another node that can take their disks
    - $for: set in sets
      $if: set.master and masters < 3
      rules: [KC202, KC214, KC240]
      about: [$(name)-es-$(set.of.name)]
      level: warning
      say: "run three master nodes (`count: $(set.all + 3 - masters)` in node set $(set.of.name)): only then can any one
        be lost"
      fix: [{field: $(set.of.count), to: $(set.all + 3 - masters)}]
    - $for: set in sets
      $if: not set.master and set.all == 1
      rules: [KC202, KC240]
      about: [$(name)-es-$(set.of.name)]
      say: "set `count: 2` in node set $(set.of.name)$(', and give the indices a replica' if set.data else '')"
      fix: [{field: $(set.of.count), to: 2}]
    - rules: [KC214]
      say: >-
        keep the node sets of a role in different zones and on different nodes: see the affinity
        and nodeSelector in each
        `podTemplate`, or set `zoneAwareness`
    - {rules: [KC213], say: "rename the node set, and remove the volume elasticsearch-data from its podTemplate:
        ECK then moves the data to new pods with claims"}

- name: ECK
  for: kibana.k8s.elastic.co/Kibana
  versions: "3.5"
  source: https://github.com/elastic/cloud-on-k8s/tree/v3.5.0/pkg/controller/kibana
  harmless:
    config enterpriseSearchRef monitoring packageRegistryRef revisionHistoryLimit secureSettings serviceAccountName
  scalable: true
  let:
    own: {common.k8s.elastic.co/type: kibana, kibana.k8s.elastic.co/name: $(name)}
    template: $(spec.podTemplate)
  makes:
    - kind: Deployment
      metadata: {name: $(name)-kb}
      spec:
        replicas: $(count(spec.count))
        selector: {matchLabels: $(own)}
        template:
          $merge: template
          metadata: {labels: $(own)}
          spec:
            initContainers: *with-images
            containers:
              - name: kibana
                image: $(spec.image or 'kibana/kibana:' + spec.version | string)
                securityContext: $(restricted)
                resources: "$(spec.resources or {'requests': {'memory': '2Gi'}, 'limits': {'memory': '2Gi'}})"
                env:
                  - $if: spec.elasticsearchRef.name
                    name: ELASTICSEARCH_HOSTS
                    value: https://$(spec.elasticsearchRef.name)-es-http.$(spec.elasticsearchRef.namespace
                      or namespace).svc:9200
                ports: [{name: https, containerPort: 5601}]
                readinessProbe: {httpGet: {path: /api/status, port: 5601}, initialDelaySeconds: 10, timeoutSeconds: 5}
      runs: {recreates_for: $(spec.version | string)}  # driver.go
    - kind: Service
      metadata: {name: $(name)-kb-http}
      spec: {$merge: spec.http.service.spec, selector: $(own), ports: [{$if: not spec.http.service.spec.ports,
        name: https, port: 5601}]}

- name: ECK
  for: agent.k8s.elastic.co/Agent
  versions: "3.5"
  source: https://github.com/elastic/cloud-on-k8s/tree/v3.5.0/pkg/controller/agent
  harmless: "*Ref *Refs config http mode policyID revisionHistoryLimit secureSettings serviceAccountName"
  let:
    own: {common.k8s.elastic.co/type: agent, agent.k8s.elastic.co/name: $(name)}
    form: $(spec.deployment | default(spec.daemonSet))
    template: $(form.podTemplate)
  checks:
    - $if: form is not mapping
      level: unknown
      say: the recipe knows only spec.deployment and spec.daemonSet, so its pods are not tested
      hint: pass the objects that the operator creates, or accept KC311 in kchaos.yaml
  makes:
    - kind: $('Deployment' if spec.deployment is mapping else 'DaemonSet')
      metadata: {name: $(name)-agent}
      spec:
        replicas: $(form.replicas)
        strategy: $(form.strategy)
        updateStrategy: $(form.updateStrategy)
        selector: {matchLabels: $(own)}
        template:
          $merge: template
          metadata: {labels: $(own)}
          spec:
            initContainers: *with-images
            containers:
              - name: agent
                image: $(spec.image or 'elastic-agent/elastic-agent:' + spec.version | string)
                resources: "$(spec.resources or {'requests': {'cpu': '200m', 'memory': '400Mi'}})"
                ports: [{$if: spec.fleetServerEnabled, name: https, containerPort: 8220}]
    - $if: spec.fleetServerEnabled
      kind: Service
      metadata: {name: $(name)-agent-http}
      spec: {selector: $(own), ports: [{name: https, port: 8220}]}
  advice:
    - {rules: [KC205], level: info, say: "nothing: agents try again"}
