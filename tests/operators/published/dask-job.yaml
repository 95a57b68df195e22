apiVersion: kubernetes.dask.org/v1
kind: DaskJob
metadata:
  name: sums
spec:
  job:
    spec:
      containers:
        - {name: job, image: "ghcr.io/dask/dask:2025.4.0", command: [sleep, infinity]}
  cluster:
    spec:
      worker:
        replicas: 1
        spec:
          containers:
            - {name: worker, image: "ghcr.io/dask/dask:2025.4.0", args: [dask-worker]}
      scheduler:
        spec:
          containers:
            - {name: scheduler, image: "ghcr.io/dask/dask:2025.4.0", args: [dask-scheduler]}
        service:
          type: ClusterIP
          selector: {dask.org/cluster-name: sums, dask.org/component: scheduler}
          ports:
            - {name: tcp-comm, port: 8786}
