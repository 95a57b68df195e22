replicas: 2
image: web:1
cache: {enabled: true}
