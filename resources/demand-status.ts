/** The status of a Demand, which the operator aggregates from the sidecars' reports. */
import { z } from "zod";
import { itemLossesField } from "./losses.ts";
import {
  conditionsField,
  countField,
  generationField,
  timeField,
  type WithConditions,
} from "./status.ts";

const items = z
  .strictObject({
    ready: countField("Items that wait for a provider."),
    delayed: countField("Items that wait for their start time or for the next attempt."),
    leased: countField("Items that a provider is working on."),
    done: countField("Finished items whose result is kept."),
    dead: countField("Dead items that are kept: they were given up."),
    cancelled: countField("Cancelled items whose outcome is kept."),
    expired: countField("Items whose deadline passed and whose outcome is kept."),
  })
  .meta({
    description: "Number of items in each state, in all queues. Updated every 30 s at most.",
  });

export const demandStatus = z
  .strictObject({
    observedGeneration: generationField.optional(),
    selectedPods: countField("Pods that the selector matches."),
    queues: countField(
      "Number of queues: selected pods whose sidecar uses this generation of the spec.",
    ),
    items: items.optional(),
    oldestReadySince: timeField(
      "Since when the oldest ready item waits. Absent if no item is ready.",
    ).optional(),
    connectedProviders: countField(
      "Connected providers. A provider of several queues counts once.",
    ),
    providerDeficit: countField(
      "How many providers are missing to reach desiredProviders, in all queues together.",
    ),
    losses: itemLossesField,
    conditions: conditionsField,
  })
  .meta({ description: "The state of the resource. Only the operator writes it." });

export type DemandStatus = WithConditions<z.output<typeof demandStatus>>;
