# The cluster that up.sh creates. Each of the three replicas of a session gets a node of its own.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
  - role: control-plane
  - role: worker
  - role: worker
  - role: worker
