/** What a sidecar tells of one of its tiers: where its table is, and how long its sessions live. */
import type { SessionLife } from "../../sessions/table/index.ts";
import { parseDuration } from "../../../runtime/duration.ts";
import { Retry } from "../retry.ts";
import { SdkError } from "../sdk-error.ts";
import type { TierPlace } from "./session-options.ts";
import { getJson, type JsonResponse, reasonOf, text } from "./sidecar-get.ts";

/** A tier whose table may be there already. */
export interface SidecarTier extends SessionLife {
  /** Path of its table. */
  readonly file: string;
  /** Whether the table is only a cache. Shared sessions are written through the sidecar. */
  readonly isShared: boolean;
}

/** How often a program asks how long sessions live: the tier may have been changed. */
const lifePeriodMs = 10_000;
/** Less than the period, so that one call is over before the next. */
const lifeTimeoutMs = 5_000;

/**
 * Waits until a sidecar has the tier: it may start after the program, and get its configuration
 * later still.
 * @param signal ends the waiting.
 * @throws {SdkError} `TABLE_UNUSABLE`.
 */
export async function findTier(
  place: TierPlace,
  { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal },
): Promise<SidecarTier> {
  const late = AbortSignal.timeout(waitMs);
  const ended = AbortSignal.any([signal, late]);
  const retry = new Retry(ended);
  let why = "it does not answer";
  for (;;) {
    const answer = await ask(place, ended);
    const tier = tierOf(answer);
    if (tier !== undefined) return tier;
    // The last call is cut off by the end of the waiting, and says nothing.
    if (answer.kind !== "aborted") why = reasonOf(answer);
    // Not `ended`: a time that nobody looks at is forgotten, and would never come.
    if (signal.aborted || late.aborted) {
      throw new SdkError(
        "TABLE_UNUSABLE",
        `sessions: the sidecar at ${place.socketPath} has no table for the SessionTier ` +
          `${place.tier} after ${String(waitMs)} ms: ${why}`,
      );
    }
    await retry.wait();
  }
}

/** Reads the tier again from time to time, until the signal ends it. */
export function followTier(
  place: TierPlace,
  signal: AbortSignal,
  use: (tier: SidecarTier) => void,
): void {
  if (signal.aborted) return;
  const askAgain = async (): Promise<void> => {
    const tier = tierOf(await ask(place, AbortSignal.timeout(lifeTimeoutMs)));
    // What is known holds while the sidecar is away.
    if (tier !== undefined && !signal.aborted) use(tier);
  };
  const timer = setInterval(() => void askAgain(), lifePeriodMs);
  timer.unref();
  signal.addEventListener("abort", () => {
    clearInterval(timer);
  });
}

function ask({ socketPath, tier }: TierPlace, signal: AbortSignal): Promise<JsonResponse> {
  return getJson(socketPath, `/v1/tiers/${encodeURIComponent(tier)}`, signal);
}

function tierOf(answer: JsonResponse): SidecarTier | undefined {
  const json = answer.kind === "answered" ? answer.json : undefined;
  const shared = text(json, "sharedTable");
  const file = shared ?? text(json, "table");
  const [ttlMs, maxAgeMs] = [text(json, "ttl"), text(json, "maxAge")].map(durationMs);
  const isWhole = file !== undefined && ttlMs !== undefined && maxAgeMs !== undefined;
  return isWhole ? { file, ttlMs, maxAgeMs, isShared: shared !== undefined } : undefined;
}

function durationMs(value: string | undefined): number | undefined {
  const parsed = value === undefined ? undefined : parseDuration(value);
  return parsed?.ok === true ? parsed.valueMs : undefined;
}
