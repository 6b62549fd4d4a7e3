/**
 * Makes ReplicaSets try again whose pods were refused while the webhook was unavailable.
 *
 * Kubernetes retries a refused pod with exponential backoff, which reaches 1,000 s within half a
 * minute if the old pods are stopping. But it retries at once after any change of the ReplicaSet.
 * So a new leader scans all ReplicaSets, and clears each condition `ReplicaFailure` that names our
 * webhook. If the pod is refused again, Kubernetes sets the condition again, with the new reason.
 *
 * The leader may start before the API server can reach the webhook, so it repeats the scan until
 * one finds nothing to wait for. It waits for:
 * - a ReplicaSet whose condition it clears in this scan.
 * - one that it has cleared before, and that has neither its pods nor a new condition. The attempt
 *   is still running then, and may fail after the last scan.
 *
 * A pod that the webhook has denied on purpose would be denied for ever. Kubernetes never updates
 * the message of the condition, though, so it may be older than the outage. A denial is therefore
 * cleared only if it is the first condition that this leader finds on the ReplicaSet.
 *
 * Source: Kubernetes 1.36, `pkg/controller/replicaset`: `updateRS` and `calculateStatus`.
 */
import { replicaFailure } from "../manifests/index.ts";

/** The fields that are read. Source: Kubernetes API, `apps/v1` ReplicaSet. */
export interface ObservedReplicaSet {
  readonly metadata: { readonly uid?: string; readonly deletionTimestamp?: string };
  readonly spec?: { readonly replicas?: number };
  readonly status?: {
    readonly replicas?: number;
    readonly conditions?: readonly { readonly type: string; readonly message?: string }[];
  };
}

/** What a scan does about a ReplicaSet. Unless it leaves them all, another scan follows. */
export type ReplicaSetStep = "clear" | "wait" | "leave";

/** How the API server begins its error if a webhook has not responded properly. */
const failedCall = "failed calling webhook";

const scanIntervalMs = { min: 2_000, max: 60_000 } as const;

/** What one leader has done about refused ReplicaSets. */
export class RefusedReplicaSets {
  readonly #startedAtMs: number;
  /** The uids of the ReplicaSets whose condition was cleared. */
  readonly #cleared = new Set<string>();

  constructor(nowMs: number) {
    this.#startedAtMs = nowMs;
  }

  stepFor({ metadata, spec, status }: ObservedReplicaSet): ReplicaSetStep {
    if (metadata.deletionTimestamp !== undefined) return "leave";
    const wasCleared = this.#cleared.has(metadata.uid ?? "");
    const failure = status?.conditions?.find(({ type }) => type === replicaFailure.type);
    if (failure === undefined) {
      const lacksPods = (status?.replicas ?? 0) < (spec?.replicas ?? 1);
      return wasCleared && lacksPods ? "wait" : "leave";
    }
    const { message = "" } = failure;
    if (!message.includes(replicaFailure.ourWebhook)) return "leave";
    return message.includes(failedCall) || !wasCleared ? "clear" : "leave";
  }

  /** Call this when the API server has accepted the change. */
  cleared({ metadata }: ObservedReplicaSet): void {
    this.#cleared.add(metadata.uid ?? "");
  }

  /** The delay of the next scan. It grows, because a webhook may stay unreachable for good. */
  nextScanAfterMs(nowMs: number): number {
    const { min, max } = scanIntervalMs;
    return Math.min(Math.max((nowMs - this.#startedAtMs) / 4, min), max);
  }
}
