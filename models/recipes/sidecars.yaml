# A proxy is a native sidecar, unless the files show an older version or ask for the classic form.
- name: Istio's sidecar
  for: pods
  marks: istio-injection istio.io/rev sidecar.istio.io/inject
  versions: "1.30"
  source: https://github.com/istio/istio/blob/1.30.3/manifests/charts/istio-control/istio-discovery/files/injection-template.yaml
  operator: /pilot[:@]
  let:
    space: $(objects('Namespace', namespace)[0].metadata.labels)
    labels: $(pod.metadata.labels)
    notes: $(pod.metadata.annotations)
    asked: $(labels['sidecar.istio.io/inject'] | default(notes['sidecar.istio.io/inject']))
    minor: $(operator[0].spec.template.spec.containers[0].image | find(':1[.]([0-9]+)') | int(99))
    native:
      $(notes['sidecar.istio.io/nativeSidecar'] | default('true' if minor >= 27 and kubernetes >= 33 else '') == 'true')
    config: $(notes['proxy.istio.io/config'])
    drain_s: >-
      $(pod.spec.terminationGracePeriodSeconds | default(30) if config |
      find('EXIT_ON_ZERO_ACTIVE_CONNECTIONS.{1,4}true')
      else config | find('terminationDrainDuration.{1,4}?([0-9][0-9a-z.]*)') | default(5, true) | seconds)
    sized: $(notes | default({}) | string | find('sidecar.istio.io/proxy(CPU|Memory)'))
    proxy:
      name: istio-proxy
      image: istio/proxyv2
      args: [proxy, sidecar]
      securityContext: $(restricted)
      resources:
        requests:
          cpu: $(notes['sidecar.istio.io/proxyCPU'] if sized else '100m')
          memory: $(notes['sidecar.istio.io/proxyMemory'] if sized else '128Mi')
        limits:
          cpu: $(notes['sidecar.istio.io/proxyCPULimit'] if sized else '2')
          memory: $(notes['sidecar.istio.io/proxyMemoryLimit'] if sized else '1Gi')
  if: >-
    (space['istio-injection'] == 'enabled' or space['istio.io/rev'] or labels['istio.io/rev']
    or labels['sidecar.istio.io/inject'] == 'true')
    and asked != 'false' and space['istio-injection'] != 'disabled' and not pod.spec.hostNetwork
    and namespace != 'kube-system' and 'istio-proxy' not in pod.spec.containers | map(attribute='name')
    and 'istio-proxy' not in pod.spec.initContainers | map(attribute='name')
  injects:
    spec:
      initContainers: [{$if: native, $merge: proxy, restartPolicy: Always}]
      containers:
        - $if: not native
          $merge: proxy
          readinessProbe: {httpGet: {path: /healthz/ready, port: 15021}, periodSeconds: 1, failureThreshold: 60}
          lifecycle: {preStop: {exec: {command: [sleep, $(drain_s | string)]}}}
  advice:
    - $if: not native
      rules: [KC336]
      say: "annotate its pods with `sidecar.istio.io/nativeSidecar: \"true\"`,
        or label them `sidecar.istio.io/inject: \"false\"`"

- name: Linkerd's sidecar
  for: pods
  marks: linkerd.io/inject
  versions: "2.20"
  source: https://github.com/linkerd/linkerd2/blob/version-2.20/charts/partials/templates/_proxy.tpl
  let:
    # The chart's values, as the injector reads them. Up to 2.19, their default is the classic form.
    values: $(objects('ConfigMap', 'linkerd-config', '*')[0].data['values'])
    classic: "$(values and not values | find('nativeSidecar: true'))"
    notes: $({} | merge(objects('Namespace', namespace)[0].metadata.annotations) | merge(pod.metadata.annotations))
    native: >-
      $(notes['config.linkerd.io/proxy-enable-native-sidecar']
      | default(notes['config.beta.linkerd.io/proxy-enable-native-sidecar'])
      | default(notes['config.alpha.linkerd.io/proxy-enable-native-sidecar'])
      | default('false' if classic else 'true') != 'false')
    wait_s: $(notes['config.alpha.linkerd.io/proxy-wait-before-exit-seconds'] | default(0) | int)
    proxy:
      name: linkerd-proxy
      image: linkerd/proxy
      securityContext: $(restricted)
      resources:
        requests: {cpu: "$(notes['config.linkerd.io/proxy-cpu-request'])",
          memory: "$(notes['config.linkerd.io/proxy-memory-request'])"}
        limits: {cpu: "$(notes['config.linkerd.io/proxy-cpu-limit'])", memory:
          "$(notes['config.linkerd.io/proxy-memory-limit'])"}
  if: >-
    notes['linkerd.io/inject'] in ['enabled', 'ingress'] and not pod.spec.hostNetwork and namespace != 'kube-system'
    and 'linkerd-proxy' not in pod.spec.containers | map(attribute='name')
  injects:
    spec:
      initContainers: [{$if: native, $merge: proxy, restartPolicy: Always}]
      containers:
        - $if: not native
          $merge: proxy
          ports: [{name: linkerd-proxy, containerPort: 4143}]
          readinessProbe: {httpGet: {path: /ready, port: 4191}, initialDelaySeconds: 2}
          lifecycle: {$if: wait_s, preStop: {exec: {command: [sleep, $(wait_s | string)]}}}
  advice:
    - $if: not native and wait_s < 5
      rules: [KC205]
      level: warning
      say: >-
        Linkerd's proxy refuses requests as soon as its pod is deleted: annotate the pods with
        `config.alpha.linkerd.io/proxy-wait-before-exit-seconds`, above the application's own preStop sleep
    - $if: not native
      rules: [KC336]
      say: >-
        annotate its pods with `config.linkerd.io/proxy-enable-native-sidecar: "true"`; from Linkerd 2.15 to 2.19,
        with `config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"`
