# A Demand is a queue of work beside the producer.
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata:
  name: welcome-mails
spec:
  # What the items are. Workers with the same contract find this queue.
  contract:
    json: welcome-mail
  # Every program of apps.yaml with this label is a producer and gets a queue.
  selector:
    matchLabels: { app: producer }
  # How many workers should serve the queue.
  desiredProviders: 2
