/** The operator's patches of a ReplicaSet's status that its admission policy refuses. */
import type { RefusedPatch } from "./policy-refusals.ts";

/** What the controller writes if the API server cannot reach our webhook. */
export const webhookFailure = {
  type: "ReplicaFailure",
  status: "True",
  message: 'Internal error occurred: failed calling webhook "pod.inject.spillway.dev": EOF',
} as const;

/** A condition that is not the operator's business, although it names the webhook too. */
export const otherCondition = { ...webhookFailure, type: "Other" } as const;

const ofMetadata = "the operator may not change the metadata of a ReplicaSet";
const ofStatus = "the operator may only remove a condition ReplicaFailure that names its webhook";

/** The one change that is allowed, which must not excuse another. */
const status = { conditions: [otherCondition] };
const owner = { apiVersion: "v1", kind: "Pod", name: "gone", uid: "1" };

/** They apply to a ReplicaSet with the label `app` and with both conditions. */
export const replicaSetRefusals: readonly RefusedPatch[] = [
  ...Object.entries({
    "a new label": { labels: { other: "x" } },
    "a changed label": { labels: { app: "other" } },
    "the removal of its labels": { labels: null },
    "an annotation": { annotations: { note: "x" } },
    "a finalizer": { finalizers: ["spillway.dev/keep"] },
    "an owner": { ownerReferences: [owner] },
  }).map(([name, metadata]) => ({ name, body: { metadata, status }, says: ofMetadata })),
  ...Object.entries({
    "a count of pods": { ...status, replicas: 7 },
    "the removal of another condition": { conditions: [] },
    "a new condition": { conditions: [otherCondition, { type: "New", status: "True" }] },
    "another message": { conditions: [{ ...webhookFailure, message: "x" }, otherCondition] },
  }).map(([name, changed]) => ({ name, body: { status: changed }, says: ofStatus })),
];
