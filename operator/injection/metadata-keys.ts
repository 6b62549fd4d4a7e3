/** All Spillway labels and annotations that users may set, with the formats of their values. */
import { annotations, labels, reconcilePaused } from "../manifests/index.ts";
import { resourceNamePattern } from "../../resources/index.ts";
import { cpu, type Format, level, matching, oneOf, port } from "./format.ts";
import { memory } from "./settings.ts";

export const keyPrefix = "spillway.dev/";

export const podLabels: Readonly<Record<string, Format>> = {
  [labels.inject]: oneOf("true", "false"),
  [labels.injected]: oneOf("true"),
};

const tierName = matching(resourceNamePattern, "the name of a SessionTier");

/** Pods that a controller creates may also have the labels of the operator's pods. */
export const controlledPodLabels: Readonly<Record<string, Format>> = {
  ...podLabels,
  [labels.relief]: tierName,
  [labels.relay]: tierName,
  [labels.interim]: oneOf("true"),
};

export const podAnnotations: Readonly<Record<string, Format>> = {
  [annotations.shmSize]: memory,
  [annotations.httpPort]: port,
  [annotations.logLevel]: level,
  [annotations.memoryLimit]: memory,
  [annotations.cpuRequest]: cpu,
  [annotations.postgresSecret]: matching(
    /^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/,
    "the name of a Secret",
  ),
};

/** Marks a mirror pod, the kubelet's read-only copy of a static pod. */
export const mirrorAnnotation = "kubernetes.io/config.mirror";

/** The annotations of a Demand, Capability or SessionTier. */
export const resourceAnnotations: Readonly<Record<string, Format>> = {
  [annotations.reconcile]: oneOf(reconcilePaused),
};

export const namespaceLabels: Readonly<Record<string, Format>> = {
  [labels.inject]: oneOf("true", "false"),
};
