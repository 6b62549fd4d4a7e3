# The programs that `spillway up` starts on this machine. Each replica gets its own sidecar.
apps:
  - name: producer
    labels: { app: producer }
    command: [node, producer.ts]
    replicas: 2
  - name: worker
    labels: { app: worker }
    command: [node, worker.ts]
    replicas: 2
