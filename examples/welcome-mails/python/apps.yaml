# The programs that `spillway up` starts on this machine. Each replica gets its own sidecar.
# .venv has the Python client. With -u, Python shows each line at once.
apps:
  - name: producer
    labels: { app: producer }
    command: [.venv/bin/python, -u, producer.py]
    replicas: 2
  - name: worker
    labels: { app: worker }
    command: [.venv/bin/python, -u, worker.py]
    replicas: 2
