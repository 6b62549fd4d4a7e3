# One program for the console's tests of kinds, steps and batches.
apps:
  - name: office
    labels: { app: office }
    command: [node, office.ts]
    port: 8080
