# The sessions that all replicas share. Each sidecar serves them over the Redis protocol.
apiVersion: spillway.dev/v1alpha1
kind: SessionTier
metadata:
  name: sessions
spec:
  front:
    selector:
      matchLabels: { app: shop }
  redis:
    # Where a session names its user, for "sign out everywhere".
    tags: [$.user]
