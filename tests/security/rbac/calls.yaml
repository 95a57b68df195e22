# What five real programs ask the API server for. Each key is a folder of the real manifests.
cert-manager:
  cert-manager/cert-manager:
    calls:
      - {verb: get, resource: leases, namespace: kube-system, name: cert-manager-controller, needed: true}
      - {verb: create, resource: leases, namespace: kube-system}
      - {verb: update, resource: leases, namespace: kube-system, name: cert-manager-controller}
      - {verb: list, resource: certificates, apiGroup: cert-manager.io, namespace: "*"}
      - {verb: watch, resource: certificates, apiGroup: cert-manager.io, namespace: "*"}
      - {verb: update, resource: certificates, apiGroup: cert-manager.io, subresource: status, name: web}
      - {verb: update, resource: clusterissuers, apiGroup: cert-manager.io, subresource: status, name: acme}
      - {verb: watch, resource: secrets, namespace: "*"}
      - {verb: create, resource: secrets}
      - {verb: create, resource: events}
  cert-manager/cert-manager-webhook:
    calls:
      - {verb: list, resource: secrets, name: cert-manager-webhook-ca}
      - {verb: watch, resource: secrets, name: cert-manager-webhook-ca}
      - {verb: create, resource: subjectaccessreviews, apiGroup: authorization.k8s.io}
ingress-nginx:
  ingress-nginx/ingress-nginx-controller:
    calls:
      - {verb: list, resource: ingresses, namespace: "*", needed: true}
      - {verb: watch, resource: ingresses, namespace: "*"}
      - {verb: watch, resource: endpointslices, namespace: "*"}
      - {verb: watch, resource: secrets, namespace: "*"}
      - {verb: list, resource: ingressclasses}
      - {verb: get, resource: namespaces, name: ingress-nginx}
      - {verb: get, resource: services, name: ingress-nginx-controller}
      - {verb: update, resource: leases, name: ingress-nginx-leader}
      - {verb: create, resource: leases}
external-dns:
  kube-system/external-dns:
    calls:
      - {verb: list, resource: services, namespace: "*", needed: true}
      - {verb: watch, resource: services, namespace: "*"}
      - {verb: watch, resource: ingresses, namespace: "*"}
      - {verb: list, resource: nodes}
metrics-server:
  kube-system/metrics-server:
    calls:
      - {verb: list, resource: nodes, needed: true}
      - {verb: watch, resource: nodes}
      - {verb: watch, resource: pods, namespace: "*"}
      - {verb: get, resource: configmaps, name: extension-apiserver-authentication}
      - {verb: watch, resource: configmaps, name: extension-apiserver-authentication}
      - {verb: create, resource: tokenreviews, apiGroup: authentication.k8s.io}
patroni:
  default/patroni:
    calls:
      - {verb: list, resource: pods}
      - {verb: watch, resource: pods}
      - {verb: patch, resource: pods, name: patroni-0}
      - {verb: watch, resource: endpoints}
      - {verb: create, resource: endpoints}
      - {verb: patch, resource: endpoints, name: patroni}
      - {verb: patch, resource: endpoints, name: patroni-config}
