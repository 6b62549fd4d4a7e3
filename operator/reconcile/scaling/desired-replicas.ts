/** Computes the desired replicas of a scale target. `scaling.ts` explains the rules. */
import { type Capability, durationMs } from "../../../resources/index.ts";

/** The `spec.scale` of a Capability. */
export type ScaleSpec = NonNullable<Capability["spec"]["scale"]>;

/** The replicas that the work justified at some time within the stabilization window. */
interface Recommendation {
  readonly atMs: number;
  readonly replicas: number;
}

/** The state between two reconciles. A new leader starts without it. */
export interface StabilizationState {
  /**
   * Sorted by rising `atMs` and falling `replicas`. A recommendation is dropped when a later one is
   * at least as high, so `maxReplicas` bounds the length.
   */
  readonly recommendations: readonly Recommendation[];
  /** The last time at which there was work, or might have been. */
  readonly lastWorkAtMs: number;
}

export interface DesiredReplicasInput {
  /** The known number of ready and running jobs. */
  readonly jobs: number;
  /** Replicas that can get some of these jobs. */
  readonly usable: number;
  /** Some queues have not reported. */
  readonly unknown: boolean;
  /** The target's `spec.replicas`. */
  readonly current: number;
}

export interface DesiredReplicas {
  readonly state: StabilizationState;
  /** The desired value of the target's `spec.replicas`. */
  readonly desired: number;
  /** Fewer replicas would do for the known work, but some queues have not reported. */
  readonly heldByUnknown: boolean;
  /** The jobs call for more replicas, but those would get no work. */
  readonly isLimited: boolean;
  /** When time alone may change the result. Infinity if only a change of the work can. */
  readonly changesAfterMs: number;
}

/**
 * The state of a leader that sees a Capability for the first time. The current replicas count as
 * recommended just now, so a change of leader never shortens the stabilization window.
 * @param idleSinceMs since when there has been no work, if an earlier leader recorded it.
 */
export function initialState(current: number, idleSinceMs: number | undefined, nowMs: number) {
  const state: StabilizationState = {
    recommendations: [{ atMs: nowMs, replicas: current }],
    lastWorkAtMs: Math.min(idleSinceMs ?? nowMs, nowMs),
  };
  return state;
}

export function desiredReplicas(
  scale: ScaleSpec,
  input: DesiredReplicasInput,
  { state, nowMs }: { readonly state: StabilizationState; readonly nowMs: number },
): DesiredReplicas {
  const { jobs, usable, unknown, current } = input;
  const windowMs = durationMs(scale.stabilization);
  const lastWorkAtMs = jobs > 0 || unknown ? nowMs : state.lastWorkAtMs;
  const idleAtMs = lastWorkAtMs + durationMs(scale.idleAfter);
  const idle = nowMs >= idleAtMs;
  const atLeast = idle ? scale.minReplicas : Math.max(scale.minReplicas, 1);
  const needed = Math.min(Math.ceil(jobs / scale.jobsPerReplica), scale.maxReplicas);
  // Scale up from 0 only for work that a replica can get, or for `minReplicas`.
  const floor = current === 0 && usable === 0 ? scale.minReplicas : atLeast;
  const replicas = Math.min(Math.max(Math.min(needed, usable), floor), scale.maxReplicas);
  const recommended = unknown ? Math.max(replicas, Math.min(current, scale.maxReplicas)) : replicas;
  const recommendations = withRecommendation(
    state.recommendations,
    { atMs: nowMs, replicas: recommended },
    nowMs - windowMs,
  );
  const highest = recommendations[0]?.replicas ?? replicas;
  const stabilized = Math.min(highest, scale.maxReplicas);
  const down = Math.min(current, Math.max(replicas, stabilized));
  const desired = replicas > current ? replicas : unknown ? current : down;
  const expiries = recommendations.slice(0, -1).map(({ atMs }) => atMs + windowMs - nowMs);
  if (!idle && !unknown && jobs === 0 && current > 0) expiries.push(idleAtMs - nowMs);
  return {
    state: { recommendations, lastWorkAtMs },
    desired,
    heldByUnknown: unknown && replicas < current,
    isLimited: replicas < needed,
    changesAfterMs: Math.min(...expiries),
  };
}

function withRecommendation(
  recommendations: readonly Recommendation[],
  next: Recommendation,
  sinceMs: number,
): Recommendation[] {
  const higher = recommendations.filter(
    ({ atMs, replicas }) => atMs > sinceMs && replicas > next.replicas,
  );
  return [...higher, next];
}
