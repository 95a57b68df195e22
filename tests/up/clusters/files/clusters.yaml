clusters:
  - {name: a, region: eu, nodes: 1}
  - {name: b, region: us, nodes: 1}
  - {name: c, region: asia, nodes: 1}
links: [[eu, us], [eu, asia]]
hub: {cluster: a, eviction_timeout_s: 20, toleration_s: 20}
