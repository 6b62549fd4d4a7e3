# .venv has the Python client. With -u, Python shows each line at once.
apps:
  - name: web
    labels: { app: web }
    command: [node, web.ts]
    port: 8095
  - name: publisher
    labels: { app: publisher }
    command: [node, publisher.ts]
    replicas: 2
  - name: mailer
    labels: { app: mailer }
    command: [.venv/bin/python, -u, mailer.py]
    replicas: 2
