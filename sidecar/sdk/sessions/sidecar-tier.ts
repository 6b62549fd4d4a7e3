/** Asks a sidecar for the table path and the session lifetimes of a tier. */
import type { SessionLifetime } from "../../sessions/table/index.ts";
import { parseDuration } from "../../../runtime/duration.ts";
import { Retry } from "../retry.ts";
import { SdkError } from "../sdk-error.ts";
import type { TierPlace } from "./session-options.ts";
import { getJson, type JsonResponse, reasonOf, text } from "./sidecar-get.ts";

/** A tier as the sidecar describes it. Its table may not exist yet. */
export interface SidecarTier extends SessionLifetime {
  /** Path of its table. */
  readonly file: string;
  /** Whether the table is only a cache. Shared sessions are written through the sidecar. */
  readonly isShared: boolean;
}

/** How often a program polls the tier, whose settings may change. */
const lifePeriodMs = 10_000;
/** Less than the period, so that one call is over before the next. */
const lifeTimeoutMs = 5_000;

/**
 * Waits until a sidecar has the tier. The sidecar may start after the program, and get its
 * configuration later still.
 * @param signal ends the wait.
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
    // The deadline aborts the last call, so report the reason from the one before.
    if (answer.kind !== "aborted") why = reasonOf(answer);
    // Check `timeout` itself. An unreferenced timeout signal is collected, and would never fire.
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

/** Polls the tier until the signal aborts. */
export function followTier(
  place: TierPlace,
  signal: AbortSignal,
  use: (tier: SidecarTier) => void,
): void {
  if (signal.aborted) return;
  const askAgain = async (): Promise<void> => {
    const tier = tierOf(await ask(place, AbortSignal.timeout(lifeTimeoutMs)));
    // While the sidecar is unavailable, the last settings stay valid.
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
