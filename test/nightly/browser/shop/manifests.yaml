apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: order-mails }
spec:
  store: Memory
  contract: { json: mail }
  selector: { matchLabels: { app: web } }
  desiredProviders: 3
  retry: { maxAttempts: 3, backoff: { initial: 100ms } }
---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata: { name: mails }
spec:
  contract: { json: mail }
  selector: { matchLabels: { app: mailer } }
  concurrency: 2
---
# Nobody does this work.
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata: { name: invoices }
spec:
  store: Memory
  contract: { json: invoice }
  selector: { matchLabels: { app: web } }
  desiredProviders: 1
---
apiVersion: spillway.dev/v1alpha1
kind: SessionTier
metadata: { name: logins }
spec:
  front: { selector: { matchLabels: { app: web } } }
  table: { entryCount: 200 }
  relief: {}
  redis: { port: 0, tags: [$.user] }
  indexes:
    - name: by-country
      prefixes: ["sess:"]
      fields: [{ name: country, path: $.country, type: Tag }]
