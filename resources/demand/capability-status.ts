/** The status of a Capability, which the operator aggregates from the sidecars' reports. */
import { z } from "zod";
import {
  conditionsField,
  countField,
  generationField,
  timeField,
  type WithConditions,
} from "../status.ts";

const multicast = z
  .strictObject({
    reachable: countField("Sidecars that hear every other sidecar they know."),
    partial: countField("Sidecars that hear some of the other sidecars they know.").optional(),
    unreachable: countField("Sidecars that hear none of the other sidecars they know."),
    heard: countField("How many other sidecars each of them hears, added up.").optional(),
    known: countField("How many other sidecars each of them knows, added up.").optional(),
  })
  .meta({
    description:
      "How well multicast works, as the sidecars measured it. Sidecars without a measurement are left out.",
  });

const scaleState = z
  .strictObject({
    currentReplicas: countField("Replicas that the target is set to now."),
    desiredReplicas: countField(
      "Replicas that the work needs, within minReplicas and maxReplicas. Replicas that would get no work are not counted.",
    ),
    quiescingPods: countField("Pods that take no new jobs because they are about to be removed."),
    idleSince: timeField(
      "Since when there is no work. Absent while there is work, or while that is not known.",
    ).optional(),
    lastScaleTime: timeField("When the operator last changed the target's replicas.").optional(),
  })
  .meta({ description: "State of the scaling. Absent without spec.scale." });

export const capabilityStatus = z
  .strictObject({
    observedGeneration: generationField.optional(),
    selectedPods: countField("Pods that the selector matches."),
    workers: countField("Selected pods whose sidecar uses this generation of the spec."),
    connections: countField("Connections from worker pods to queues, in all."),
    running: countField("Jobs that the worker pods are working on."),
    multicast: multicast.optional(),
    scale: scaleState.optional(),
    conditions: conditionsField,
  })
  .meta({ description: "The state of the resource. Only the operator writes it." });

export type CapabilityStatus = WithConditions<z.output<typeof capabilityStatus>>;
