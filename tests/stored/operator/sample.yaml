apiVersion: example.com/v1
kind: Cache
metadata:
  name: sessions
spec:
  replicas: 2
  image: memcached:1.6
---
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: not-a-real-password}
