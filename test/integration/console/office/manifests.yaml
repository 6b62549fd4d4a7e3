apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: newsletters }
spec:
  store: Memory
  contract: { json: newsletter }
  selector: { matchLabels: { app: office } }
  desiredProviders: 1
---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata: { name: newsletters }
spec:
  contract: { json: newsletter }
  selector: { matchLabels: { app: office } }
---
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: mails }
spec:
  store: Memory
  contract: { json: mail }
  selector: { matchLabels: { app: office } }
  desiredProviders: 1
---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata: { name: mails }
spec:
  contract: { json: mail }
  selector: { matchLabels: { app: office } }
  concurrency: 20
---
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: archive }
spec:
  store: Memory
  contract: { json: letter }
  selector: { matchLabels: { app: office } }
  desiredProviders: 1
  paused: true
---
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: orders }
spec:
  store: Memory
  contract: { json: order }
  selector: { matchLabels: { app: office } }
  desiredProviders: 1
---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata: { name: orders }
spec:
  contract: { json: order }
  selector: { matchLabels: { app: office } }
