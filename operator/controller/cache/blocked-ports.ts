/**
 * Distinguishes a blocked peer port from a pod that is gone. A sidecar reports the peers to which
 * every dial has failed for 15 s, and each sidecar reports every 10 s. So a peer that has reported
 * in those 15 s was running while the dials failed.
 */
import type { BlockedPort } from "../../reconcile/index.ts";
import type { PodState } from "./reported.ts";

/** See `Report.unreachable_nodes`. */
const failingForMs = 15_000;

/** A pod whose dials have failed since `sinceMs` at the latest, on the monotonic clock. */
export interface Dialer {
  readonly name: string;
  readonly sinceMs: number;
}

/** @returns the dialers by the uid of the pod that they cannot reach. */
export function failedDialsOf(pods: readonly PodState[]): ReadonlyMap<string, readonly Dialer[]> {
  const dials = pods.flatMap(({ cached: { metadata }, state }) => {
    if (state?.attached !== true) return [];
    const sinceMs = state.reportedAtMs - failingForMs;
    return state.report?.unreachableNodes.map((to) => ({ to, name: metadata.name, sinceMs })) ?? [];
  });
  return Map.groupBy(dials, ({ to }) => to);
}

export function blockedPortOf(
  { cached, state }: PodState,
  failedDials: ReadonlyMap<string, readonly Dialer[]>,
): BlockedPort | undefined {
  const port = state?.report?.peerAddress?.port;
  if (state?.attached !== true || port === undefined) return undefined;
  const dialers = failedDials.get(cached.metadata.uid ?? "") ?? [];
  const from = dialers
    .filter(({ sinceMs }) => sinceMs < state.reportedAtMs)
    .map(({ name }) => name);
  return from.length === 0 ? undefined : { port, from };
}
