# docs/clients/grpc.md says how to build these two programs.
apps:
  - { name: producer, labels: { app: producer }, command: [bin/producer] }
  - { name: worker, labels: { app: worker }, command: [bin/worker] }
