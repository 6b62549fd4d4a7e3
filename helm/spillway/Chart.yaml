apiVersion: v2
name: spillway
description: Pull work between pods, each beside a sidecar, without a broker
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
keywords:
  - work-queue
  - queue
  - sidecar
  - operator
  - autoscaling
maintainers:
  - name: The Spillway authors
annotations:
  artifacthub.io/category: integration-delivery
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Deep Insights
  artifacthub.io/prerelease: "true"
  artifacthub.io/images: |
    - name: operator
      image: spillway-operator:0.1.0
    - name: sidecar
      image: spillway-sidecar:0.1.0
  artifacthub.io/crds: |
    - kind: Demand
      version: v1alpha1
      name: demands.spillway.dev
      displayName: Demand
      description: A queue of work beside each selected pod, and what it wants from workers.
    - kind: Capability
      version: v1alpha1
      name: capabilities.spillway.dev
      displayName: Capability
      description: Work that the selected pods can do, and how they want to get it.
    - kind: SessionTier
      version: v1alpha1
      name: sessiontiers.spillway.dev
      displayName: SessionTier
      description: Sessions that the selected pods share, and read from their own memory.
