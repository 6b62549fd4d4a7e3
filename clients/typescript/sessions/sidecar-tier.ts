/** Asks a sidecar for the table path and the session lifetimes of a tier. */
import { layoutVersion, type SessionLifetime } from "../../../sidecar/sessions/table/index.ts";
import { parseDuration } from "../../../runtime/duration.ts";
import { Retry } from "../retry.ts";
import { SdkError } from "../sdk-error.ts";
import type { TierPlace } from "./session-options.ts";
import {
  arrayField,
  field,
  getJson,
  type JsonResponse,
  reasonOf,
  stringField,
} from "./sidecar-get.ts";

/** A tier as the sidecar describes it. Its table may not exist yet. */
export interface SidecarTier extends SessionLifetime {
  /** Path of its table. */
  readonly file: string;
  /** Whether the table is only a cache. Shared sessions are written through the sidecar. */
  readonly isShared: boolean;
  /** Whether the table has a layout that this SDK does not know. Such a table exists already. */
  readonly isOtherLayout: boolean;
  readonly entrySizeBytes: number;
  /** The paths of `redis.tags`. */
  readonly tagPaths: readonly string[];
}

/** How often a program polls the tier, whose settings may change. */
const pollIntervalMs = 10_000;
/** Less than the period, so that one call is over before the next. */
const pollTimeoutMs = 5_000;

/**
 * Waits until a sidecar has the tier. The sidecar may start after the program, and get its
 * configuration later still.
 * @param signal ends the wait.
 * @throws {SdkError} `TABLE_UNUSABLE`.
 */
export async function findTier(
  location: TierPlace,
  { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal },
): Promise<SidecarTier> {
  const timeout = AbortSignal.timeout(waitMs);
  const aborted = AbortSignal.any([signal, timeout]);
  const retry = new Retry(aborted);
  let reason = "it does not answer";
  for (;;) {
    const response = await fetchTier(location, aborted);
    const tier = parseTier(response);
    if (tier !== undefined) return tier;
    // The deadline aborts the last call, so report the reason from the one before.
    if (response.kind !== "aborted") reason = reasonOf(response);
    // Check `timeout` itself. An unreferenced timeout signal is collected, and would never fire.
    if (signal.aborted || timeout.aborted) {
      throw new SdkError(
        "TABLE_UNUSABLE",
        `sessions: the sidecar at ${location.socketPath} has no table for the SessionTier ` +
          `${location.tier} after ${String(waitMs)} ms: ${reason}`,
      );
    }
    await retry.wait();
  }
}

/** Polls the tier until the signal aborts. */
export function pollTier(
  location: TierPlace,
  signal: AbortSignal,
  use: (tier: SidecarTier) => void,
): void {
  if (signal.aborted) return;
  const poll = async (): Promise<void> => {
    const tier = parseTier(await fetchTier(location, AbortSignal.timeout(pollTimeoutMs)));
    // While the sidecar is unavailable, the last settings stay valid.
    if (tier !== undefined && !signal.aborted) use(tier);
  };
  const timer = setInterval(() => void poll(), pollIntervalMs);
  timer.unref();
  signal.addEventListener("abort", () => {
    clearInterval(timer);
  });
}

function fetchTier({ socketPath, tier }: TierPlace, signal: AbortSignal): Promise<JsonResponse> {
  return getJson(socketPath, `/v1/tiers/${encodeURIComponent(tier)}`, signal);
}

function parseTier(response: JsonResponse): SidecarTier | undefined {
  const json = response.kind === "response" ? response.json : undefined;
  const shared = stringField(json, "sharedTable");
  const file = shared ?? stringField(json, "table");
  const [ttlMs, maxAgeMs] = [stringField(json, "ttl"), stringField(json, "maxAge")].map(durationMs);
  const isComplete = file !== undefined && ttlMs !== undefined && maxAgeMs !== undefined;
  const isOtherLayout = (field(json, "tableLayout") ?? layoutVersion) !== layoutVersion;
  // A table that is never opened is awaited here. Until it exists, it has no capacity.
  if (!isComplete || (isOtherLayout && field(json, "capacity") === 0)) return undefined;
  const entrySizeBytes = Number(field(json, "entrySizeBytes"));
  const tagPaths = arrayField(json, "tagPaths").map(String);
  const isShared = shared !== undefined;
  const lifetime = { ttlMs, maxAgeMs, maxAgeYields: field(json, "maxAgeYields") === true };
  return { file, ...lifetime, isShared, isOtherLayout, entrySizeBytes, tagPaths };
}

function durationMs(value: string | undefined): number | undefined {
  const parsed = value === undefined ? undefined : parseDuration(value);
  return parsed?.ok === true ? parsed.valueMs : undefined;
}
