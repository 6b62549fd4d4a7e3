# The programs that `spillway up` starts on this machine. Each replica gets its own sidecar.
apps:
  - name: shop
    labels: { app: shop }
    command:
      [
        sh,
        -c,
        "exec .venv/bin/gunicorn --bind 127.0.0.1:$PORT --threads 4 --no-control-socket wsgi",
      ]
    replicas: 2
    port: 8000
    env:
      SECRET_KEY: the same in every replica, and secret in a real shop
