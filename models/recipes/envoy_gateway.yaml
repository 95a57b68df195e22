- name: Envoy Gateway
  for: gateway.networking.k8s.io/Gateway
  versions: "1.10"
  source: https://github.com/envoyproxy/gateway/tree/v1.10.0/internal/infrastructure/kubernetes/proxy
  operator: envoyproxy/gateway[:@]
  harmless: "*"
  let:
    class: $(objects('gateway.networking.k8s.io/GatewayClass', spec.gatewayClassName, '*')[0])
    reference: $(spec.infrastructure.parametersRef or class.spec.parametersRef)
    named: $(objects('gateway.envoyproxy.io/EnvoyProxy', reference.name | default(''), '*'))
    proxy: >-  # a kustomization may still give it its namespace
      $(objects('gateway.envoyproxy.io/EnvoyProxy', reference.name | default(''), reference.namespace)[0]
      or named | rejectattr('metadata.namespace') | first)
    settings: $(proxy.spec.provider.kubernetes)
    workload: $(settings.envoyDaemonSet | default(settings.envoyDeployment))
    home: $(operator[0].metadata.namespace or 'envoy-gateway-system')
    made: envoy-$((namespace + '-' + name)[:48])-$(((namespace + '/' + name) | sha256)[:8])
    own:
      app.kubernetes.io/name: envoy
      app.kubernetes.io/component: proxy
      app.kubernetes.io/managed-by: envoy-gateway
      gateway.envoyproxy.io/owning-gateway-name: $(name)
      gateway.envoyproxy.io/owning-gateway-namespace: $(namespace)
    type: $(settings.envoyService.type or 'LoadBalancer')
    local: $(type != 'ClusterIP' and settings.envoyService.externalTrafficPolicy != 'Cluster')
    # A stopping proxy serves on, but a node's health check fails with its readinessProbe.
    serves_s: >-
      $(proxy.spec.shutdown.healthCheckFailureDelay | default(0) | seconds + 5 if local
      else proxy.spec.shutdown.minDrainDuration | default(10) | seconds)
    old: '$(operator[0].spec.template.spec.containers[0].image | find(":v(0|1[.][0-8])[.]"))'
    stopping: {preStop: {exec: {command: [sleep, $(serves_s | string)]}}}
  # Where the settings are elsewhere or shared, the way in stays one that never fails.
  if: >-
    (class.spec.controllerName == 'gateway.envoyproxy.io/gatewayclass-controller' or proxy) and (proxy or not reference)
    and not (proxy.spec.mergeGateways or proxy.spec.mergeType or workload.patch or proxy.spec.provider.type == 'Host')
  uses: [$(proxy)]
  checks:
    - $if: settings.envoyDaemonSet is mapping and (settings.envoyDeployment is mapping or settings.envoyHpa)
      at: $(settings.envoyDaemonSet)
      say: Envoy Gateway refuses an envoyDaemonSet beside an envoyDeployment or envoyHpa
      hint: keep one of them
  makes:
    - kind: $('DaemonSet' if settings.envoyDaemonSet is mapping else 'Deployment')
      metadata: {name: $(made), namespace: $(home)}
      spec:
        replicas: $(settings.envoyDeployment.replicas)
        strategy: $(settings.envoyDeployment.strategy)
        updateStrategy: $(settings.envoyDaemonSet.strategy)
        selector: {matchLabels: $(own)}
        template:
          metadata: {labels: "$({'gateway.networking.k8s.io/gateway-name': name} | merge(spec.infrastructure.labels)
            | merge(workload.pod.labels) | merge(own))"}
          spec:
            terminationGracePeriodSeconds: $(proxy.spec.shutdown.drainTimeout | default(60) | seconds + 300)
            affinity: $(workload.pod.affinity)
            tolerations: $(workload.pod.tolerations)
            nodeSelector: $(workload.pod.nodeSelector)
            topologySpreadConstraints: $(workload.pod.topologySpreadConstraints)
            priorityClassName: $(workload.pod.priorityClassName)
            containers:
              - name: envoy
                image: $(workload.container.image or 'envoyproxy/envoy-alpine')
                securityContext: $(restricted)
                resources: "$(workload.container.resources or {'requests': {'cpu': '100m', 'memory': '512Mi'}})"
                startupProbe: {httpGet: {path: /ready, port: 19003}, failureThreshold: 30}
                readinessProbe: {httpGet: {path: /ready, port: 19003}, periodSeconds: 5, failureThreshold: 1}
                livenessProbe: {httpGet: {path: /ready, port: 19003}}
                lifecycle: $(stopping)
    - kind: Service
      metadata: {name: $(settings.envoyService.name or made), namespace: $(home)}
      spec:
        type: $(type)
        externalTrafficPolicy: $('Local' if local else none)
        selector: $(own)
        ports:
          - $for: port in spec.listeners | map(attribute='port') | unique
            name: port-$(port)
            port: $(port)
            targetPort: $(port + 10000 if port < 1024 else port)
    - $if: settings.envoyPDB is mapping
      kind: PodDisruptionBudget
      metadata: {name: $(made), namespace: $(home)}
      spec:
        minAvailable: $(settings.envoyPDB.minAvailable)
        maxUnavailable: $(settings.envoyPDB.maxUnavailable)
        selector: {matchLabels: $(own)}
    - $if: settings.envoyHpa
      apiVersion: autoscaling/v2
      kind: HorizontalPodAutoscaler
      metadata: {name: $(made), namespace: $(home)}
      spec:
        scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: $(made)}
        minReplicas: $(settings.envoyHpa.minReplicas)
        maxReplicas: $(settings.envoyHpa.maxReplicas)
        metrics: $(settings.envoyHpa.metrics)
        behavior: $(settings.envoyHpa.behavior)
  advice:
    - $if: settings.envoyDaemonSet is not mapping and not settings.envoyHpa and count(settings.envoyDeployment.replicas,
        1) == 1
      rules: [KC202, KC215, KC240]
      level: warning
      say: "set `provider.kubernetes.envoyDeployment.replicas: 2` in $('EnvoyProxy ' + proxy.metadata.name if proxy
        else 'an EnvoyProxy')"
      fix: [{field: $(settings.envoyDeployment.replicas), to: 2}]
    - $if: settings.envoyHpa and (settings.envoyHpa.minReplicas or 1) == 1
      rules: [KC202, KC215, KC240]
      level: warning
      say: "set `provider.kubernetes.envoyHpa.minReplicas: 2` in EnvoyProxy $(proxy.metadata.name)"
      fix: [{field: $(settings.envoyHpa.minReplicas), to: 2}]
    - $if: local and old
      rules: [KC205, KC216]
      level: warning
      say: >-
        set `provider.kubernetes.envoyService.externalTrafficPolicy: Cluster` in the EnvoyProxy, if the proxy need not
        see its clients' addresses; or upgrade to Envoy Gateway 1.9, which can delay the failure of its health check
    - $if: local and not old
      rules: [KC205, KC216]
      level: warning
      say: "let the load balancer notice first: `shutdown: {healthCheckFailureDelay: 15s,
        minDrainDuration: 25s}` in the EnvoyProxy (since Envoy Gateway 1.9)"
      fix: [{field: $(proxy.spec.shutdown.healthCheckFailureDelay), to: 15s},
        {field: $(proxy.spec.shutdown.minDrainDuration), to: 25s}]
