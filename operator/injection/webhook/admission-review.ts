/**
 * Parses and encodes an AdmissionReview of `admission.k8s.io/v1`.
 * Source: Kubernetes, "Dynamic Admission Control".
 */
import { jsonExcess } from "../../../runtime/pure/value-count.ts";
import {
  isObject,
  type Json,
  type JsonObject,
  injectionPatch,
  type InjectionSettings,
  listAt,
  refusalsOf,
} from "../index.ts";
import { webhookLimits } from "./webhook-limits.ts";

/** A pod that is about to be created. */
export interface PodRequest {
  /** The namespace of the request. The pod's own metadata may lack it. */
  readonly namespace: string;
  readonly pod: JsonObject;
}

/** A pod that is about to be evicted. */
export interface EvictionRequest {
  readonly namespace: string;
  readonly name: string;
  readonly isDryRun: boolean;
}

export type ParsedReview =
  | { readonly type: "eviction"; readonly uid: string; readonly eviction: EvictionRequest }
  | { readonly type: "pod"; readonly uid: string; readonly podRequest: PodRequest }
  /** A request that neither creates nor evicts a pod. It is admitted unchanged. */
  | { readonly type: "other"; readonly uid: string }
  | { readonly type: "malformed"; readonly message: string };

export type AdmissionDecision =
  /** JSON Patch operations. An empty list changes nothing. */
  | { readonly type: "allowed"; readonly patch: readonly object[] }
  | { readonly type: "refused"; readonly message: string }
  /** The client should repeat its request. */
  | { readonly type: "postponed"; readonly message: string };

const apiVersion = "admission.k8s.io/v1";
const kind = "AdmissionReview";

/** A drain repeats an eviction only after 429. */
const statuses = {
  refused: { code: 403, reason: "Forbidden" },
  postponed: { code: 429, reason: "TooManyRequests" },
} as const;

/** @param body Untrusted input. */
export function parseReview(body: Uint8Array): ParsedReview {
  const excess = jsonExcess(body, webhookLimits);
  if (excess !== undefined) return malformed(`it ${excess}`);
  const review = parseJson(body);
  if (!isObject(review)) return malformed("it is not a JSON object");
  if (review["apiVersion"] !== apiVersion || review["kind"] !== kind) {
    return malformed(`it is not an ${kind} of ${apiVersion}`);
  }
  const { request } = review;
  const uid = isObject(request) ? request["uid"] : undefined;
  if (!isObject(request) || typeof uid !== "string" || uid === "" || uid.length > 128) {
    return malformed("it has no request.uid of 1 to 128 characters");
  }
  const { object: pod, namespace, name } = request;
  if (
    request["subResource"] === "eviction" &&
    typeof namespace === "string" &&
    typeof name === "string"
  ) {
    // `kubectl drain --dry-run=server` says it only inside the Eviction.
    const isDryRun =
      request["dryRun"] === true ||
      listAt(request, ["object", "deleteOptions", "dryRun"]).length > 0;
    return { type: "eviction", uid, eviction: { namespace, name, isDryRun } };
  }
  if (!isObject(pod) || typeof namespace !== "string" || !isPodCreation(request)) {
    return { type: "other", uid };
  }
  return { type: "pod", uid, podRequest: { namespace, pod } };
}

/** @returns The response as JSON. */
export function encodeReviewResponse(uid: string, decision: AdmissionDecision): string {
  return JSON.stringify({ apiVersion, kind, response: { uid, ...responseOf(decision) } });
}

function responseOf(decision: AdmissionDecision): object {
  if (decision.type !== "allowed") {
    const message = decision.message.slice(0, webhookLimits.maxMessageCharacters);
    return { allowed: false, status: { ...statuses[decision.type], message } };
  }
  if (decision.patch.length === 0) return { allowed: true };
  const patch = Buffer.from(JSON.stringify(decision.patch)).toString("base64");
  return { allowed: true, patchType: "JSONPatch", patch };
}

function isPodCreation({ kind: objectKind, operation, subResource }: JsonObject): boolean {
  return (
    operation === "CREATE" &&
    (subResource ?? "") === "" &&
    isObject(objectKind) &&
    objectKind["group"] === "" &&
    objectKind["version"] === "v1" &&
    objectKind["kind"] === "Pod"
  );
}

function malformed(message: string): ParsedReview {
  return { type: "malformed", message };
}

function parseJson(body: Uint8Array): Json | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(body).toString("utf8"));
    return isJson(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Valid only for a result of `JSON.parse`. */
function isJson(value: unknown): value is Json {
  return value !== undefined;
}

/**
 * Decides whether a pod that opted in is patched or refused.
 * @param settings Undefined until the installation's settings have been loaded.
 */
export function decideAdmission(
  { pod }: PodRequest,
  settings: InjectionSettings = {},
): AdmissionDecision {
  const refusals = refusalsOf(pod, settings);
  if (refusals.length > 0) return { type: "refused", message: refusals.join(" ") };
  return { type: "allowed", patch: injectionPatch(pod, settings) };
}
