# One revision at its least scale. While no pod is ready, the activator holds requests until they time out.
- name: Knative Serving
  for: serving.knative.dev/Service
  versions: "1.24"
  source: https://github.com/knative/serving/tree/v0.51.0/pkg/reconciler/revision/resources
  revision_label: serving.knative.dev/revision
  let:
    given: $(spec.template.spec)
    notes: $(spec.template.metadata.annotations)
    least: $(count(notes['autoscaling.knative.dev/min-scale'] | default(notes['autoscaling.knative.dev/minScale'])
      | default(0) | int))
    most: $(notes['autoscaling.knative.dev/max-scale'] | default(notes['autoscaling.knative.dev/maxScale'])
      | default(0) | int)
    config: $(objects('ConfigMap', 'config-deployment', 'knative-serving')[0].data)
    features: >-
      $(objects('operator.knative.dev/KnativeServing', none, '*')[0].spec.config.features
      or objects('ConfigMap', 'config-features', 'knative-serving')[0].data)
    queue: queue.sidecar.serving.knative.dev/
    own: {serving.knative.dev/service: $(name)}
    port: $(given.containers[0].ports[0].containerPort or 8080)
    apart:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: $(own)}}}
    ported:  # Knative fills in the ports of probes
      - $for: one in given.containers
        name: $(one.name or 'user-container' + ('-%d' % index if index else ''))
        readinessProbe: {$let: {probe: $(one.readinessProbe)}, <<: &handlers {
          httpGet: {$if: probe.httpGet is mapping, port: $(port)},
          tcpSocket: {$if: probe.tcpSocket is mapping, port: $(port)},
          grpc: {$if: probe.grpc is mapping, port: $(port)}}}
        livenessProbe: {$let: {probe: $(one.livenessProbe)}, <<: *handlers}
        startupProbe: {$let: {probe: $(one.startupProbe)}, <<: *handlers}
  checks:
    - $if: 0 < most < least
      at: $(notes)
      say: Knative refuses a max-scale below the min-scale
      hint: raise max-scale to $(least) or more
    - $if: spec.traffic and spec.traffic | map(attribute='percent', default=0) | sum != 100
      at: $(spec.traffic)
      say: Knative refuses traffic that does not add up to 100 percent
      hint: correct the percentages
    - $for: field in ['affinity', 'tolerations', 'nodeSelector', 'topologySpreadConstraints', 'priorityClassName',
        'initContainers']  # pkg/apis/config/features.go
      $let: {flag: "kubernetes.podspec-$('init-containers' if field == 'initContainers' else field | lower)"}
      $if: given[field] and features[flag] | lower not in ['enabled', 'allowed']
      level: $('warning' if features else 'info')
      at: $(given)
      say: Knative refuses $(field) unless the feature $(flag) is on; it is simulated as if it were
      hint: "set `$(flag): enabled` in the ConfigMap config-features of knative-serving"
  makes:
    - kind: Deployment
      metadata: {name: $(name)}
      spec:
        replicas: $(least or 1)
        strategy: {rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}}
        selector: {matchLabels: $(own)}
        template:
          metadata:
            labels: {$merge: spec.template.metadata.labels, serving.knative.dev/service: $(name),
              serving.knative.dev/configuration: $(name)}
            annotations: $(notes)
          spec:
            terminationGracePeriodSeconds: $(given.timeoutSeconds or 300)
            serviceAccountName: $(given.serviceAccountName)
            securityContext: $(given.securityContext)
            nodeSelector: $(given.nodeSelector)
            tolerations: $(given.tolerations)
            topologySpreadConstraints: $(given.topologySpreadConstraints)
            priorityClassName: $(given.priorityClassName)
            volumes: $(given.volumes)
            initContainers: $(given.initContainers)
            affinity: $(given.affinity or apart)
            $merge: "{'containers': ported}"
            containers:
              - $for: one in given.containers
                $merge: one
                name: user-container$('-%d' % index if index else '')
                readinessProbe: {tcpSocket: {port: $(port)}}
                lifecycle: {preStop: {exec: {command: [sleep, "30"]}}}  # it waits for the queue-proxy to drain
              - name: queue-proxy
                image: knative/queue
                securityContext: $(restricted)
                resources:
                  requests:
                    cpu: $(notes[queue + 'cpu-resource-request'] or config['queue-sidecar-cpu-request'] or '25m')
                    memory: $(notes[queue + 'memory-resource-request'] or config['queue-sidecar-memory-request'])
                  limits:
                    cpu: $(notes[queue + 'cpu-resource-limit'] or config['queue-sidecar-cpu-limit'])
                    memory: $(notes[queue + 'memory-resource-limit'] or config['queue-sidecar-memory-limit'])
                readinessProbe: {tcpSocket: {port: 8012}}
                lifecycle: {preStop: {exec: {command: [sleep, "30"]}}}
      runs: {assumes: {outage_s: $(given.timeoutSeconds or 300)}}
    - kind: Service
      metadata: {name: $(name)}
      spec: {selector: $(own), ports: [{name: http, port: 80, targetPort: $(port)}]}
  advice:
    - $if: least == 0
      rules: [KC202, KC240]
      level: info
      say:
        "nothing, if it may start from zero; else annotate its template with `autoscaling.knative.dev/min-scale: \"2\"`"
    - $if: least == 1
      rules: [KC202, KC240]
      say: "annotate its template with `autoscaling.knative.dev/min-scale: \"2\"`"
    - {rules: [KC205], level: info, say: "nothing: Knative's activator holds requests until a pod is ready"}
