apps:
  - name: producer
    labels: { app: producer }
    command: [node, producer.ts]
  - name: provider
    labels: { app: provider }
    command: [node, provider.ts]
