#!/usr/bin/env bash
# Builds the images, creates a kind cluster, and installs Spillway and the example in it.
# docs/operations/install.md says what to expect.
set -euo pipefail
cd "$(dirname "$0")/../.."

cluster=spillway-example
remove="kind delete cluster --name $cluster"

fail() {
  echo "$1" >&2
  exit 1
}

for program in docker kind kubectl helm; do
  command -v "$program" > /dev/null || fail "$program is not in the PATH. Install it first."
done
clusters=$(kind get clusters)
if grep -qx "$cluster" <<< "$clusters"; then
  fail "The cluster $cluster exists already. Remove it first: $remove"
fi

echo "== Building the images"
version=$(sed -n 's/^appVersion: //p' helm/spillway/Chart.yaml)
images=()
for target in operator sidecar example; do
  docker build --target "$target" -t "spillway-$target:$version" .
  images+=("spillway-$target:$version")
done

echo "== Creating the cluster"
trap 'echo "That failed. Before you try again, remove the cluster: $remove" >&2' ERR
kind create cluster --name "$cluster" --config examples/kind/cluster.yaml --wait 5m
kind load docker-image --name "$cluster" "${images[@]}"

# With a kubeconfig of its own, the rest cannot reach another cluster if you switch your context.
KUBECONFIG=$(mktemp)
export KUBECONFIG
trap 'rm -f "$KUBECONFIG"' EXIT
kind get kubeconfig --name "$cluster" > "$KUBECONFIG"

echo "== Installing Spillway and the example"
# These commands work on any cluster that has the three images.
helm install spillway helm/spillway -n spillway-system --create-namespace --wait
kubectl create namespace thumbnails
kubectl label namespace thumbnails spillway.dev/inject=true
kubectl apply -n thumbnails -f examples/thumbnails/kubernetes/
kubectl rollout status -n thumbnails deployment/web deployment/worker --timeout=5m
kubectl wait -n thumbnails demands,capabilities,sessiontiers --all --for=condition=Ready --timeout=5m
kubectl get -n thumbnails demands,capabilities,sessiontiers

cat << END

The example is ready. To open it on http://127.0.0.1:8080, run:
  kubectl --context kind-$cluster port-forward -n thumbnails service/web 8080:80
To remove the cluster, run:
  $remove
END
