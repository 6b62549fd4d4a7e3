/**
 * Settings from the ends of their ranges, for a replicated queue and for one in PostgreSQL. Such a
 * queue may be full, and its jobs may die, expire, or wait for longer than a run lasts. Liveness
 * means here that every job ends, unless a setting explains why it waits.
 */
import { capabilitySettings, demandSettings } from "../../../resources/settings/index.ts";
import { demandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import { capabilityOptions } from "../../../sidecar/work/worker/capability-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { extremeSettings } from "../work/extreme-settings.ts";
import { Violation } from "../work/observed.ts";
import { type Job, lineOf } from "./checkers.ts";
import type { Dependencies } from "./dependencies.ts";

/** A run does not wait for a backoff, a lease or a rate limit that takes longer. */
const longMs = 60_000;

const openStates = new Set<unknown>(["ready", "delayed", "blocked", "running"]);

/** The settings use their own random numbers. */
export function extremeOptions(seed: number): Pick<Dependencies, "options" | "workerOptions"> {
  const random = new SeededRandom(seed).fork();
  const share = random.pick([0.1, 0.2, 0.5]);
  return {
    options: demandOptions(extremeSettings(demandSettings, random, share)),
    workerOptions: capabilityOptions(extremeSettings(capabilitySettings, random, 1)),
  };
}

/** @returns what has not happened yet, although no setting prevents it. */
export function missingAtExtremes(
  { promises, options }: Dependencies,
  stateOf: (id: string) => string | undefined,
): Violation | undefined {
  const { lease, maxRunning, rateLimit, retry } = options;
  const { initialMs, factor, maxMs } = retry.backoff;
  const state = ({ id }: Job) => (id === undefined ? undefined : stateOf(id));
  const backoffMs = (job: Job) => Math.min(maxMs, initialMs * factor ** promises.grantsOf(job));
  const open = promises.jobs.filter((it) => openStates.has(state(it)));
  const running = open.filter((it) => state(it) === "running" && lease.durationMs > longMs);
  const delayed = open.filter((it) => state(it) === "delayed" && backoffMs(it) > longMs);
  const held = new Set([...running, ...delayed].map(lineOf));
  const isLimited =
    [rateLimit?.demand, rateLimit?.perTenant].some((it) => it && 1_000 / it.perSecond > longMs) ||
    [maxRunning?.demand, maxRunning?.perTenant].some((it) => running.length >= Number(it));
  const stuck = open.find((it) => !isLimited && !held.has(lineOf(it)));
  if (stuck) return new Violation("liveness", `job ${stuck.number} stays ${state(stuck)}`);
  return promises.missing(new Set(open.map(({ id }) => id)));
}
