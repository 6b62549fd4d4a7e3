/** `spec.queue.dedicated` of a Demand: its queue is hosted by two pods that run only a sidecar. */
import { z } from "zod";
import { quantityField } from "../schema/quantity.ts";
import { dedicatedPods } from "../tier/relief-pods.ts";
import { celRule, immutable, refusedWith } from "../schema/rule.ts";

/** The operator runs a primary and a backup. */
export const dedicatedPodCount = 2;

const fixedPresence = (field: string) =>
  celRule(
    `has(self.${field}) == has(oldSelf.${field})`,
    {
      problem: "cannot be added or removed later",
      remedy: "Create a Demand with another name, and delete this one when its work is done.",
    },
    field,
  );

export const dedicatedField = z
  .strictObject({
    storage: quantityField(
      "Size of the disk of each of these pods, on which it also keeps the queue. The queue then survives the loss of both. The cluster's default storage class provides the disks. It cannot be added, changed or removed later.",
      // The write-ahead log leaves 64Mi free.
      { min: "128Mi", max: "1024Gi", rules: [immutable] },
    ).optional(),
    pods: dedicatedPods.optional(),
  })
  .meta({
    description:
      "Runs two pods that have only a sidecar, and only these keep the queue. The work then outlives every producer. It needs `durability: Replicated`, and cannot be added or removed later.",
    "x-kubernetes-validations": [fixedPresence("storage")],
  });

const notReplicated = {
  problem: "needs durability Replicated",
  remedy: "Write durability: Replicated, or remove dedicated.",
};

/** The rules of `spec.queue` about its field `dedicated`, for zod and for the API server. */
export const dedicatedRules = {
  isMet: (queue: { readonly dedicated?: unknown; readonly durability: string }): boolean =>
    queue.dedicated === undefined || queue.durability === "Replicated",
  refusal: { ...refusedWith(notReplicated), path: ["dedicated"] },
  cel: [
    celRule("!has(self.dedicated) || self.durability == 'Replicated'", notReplicated, "dedicated"),
    fixedPresence("dedicated"),
  ],
};
