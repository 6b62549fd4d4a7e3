apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: order-mails }
spec:
  contract: { json: order-mails }
  selector: { matchLabels: { app: shop } }
  queue: { durability: Postgres }
---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata: { name: order-mails }
spec:
  contract: { json: order-mails }
  selector: { matchLabels: { app: mailer } }
  concurrency: 4
