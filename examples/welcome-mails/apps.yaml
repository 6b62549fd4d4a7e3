# The programs that `spillway up` starts on this machine. Each gets its own sidecar.
apps:
  - name: producer
    labels: { app: producer }
    # .venv has the Python client. With -u, Python shows each line at once.
    command: [.venv/bin/python, -u, producer.py]
    replicas: 2
  - name: worker-ts
    labels: { app: worker }
    command: [node, worker.ts]
  - name: worker-sh
    labels: { app: worker }
    command: [sh, worker.sh]
