/** `spillway redrive` and `spillway lift-holds`, in all queues of a Demand. */
import { z } from "zod";
import { seeStatus, InspectError } from "./inspect-error.ts";
import type { OpsResult, SidecarEndpoint } from "./sidecar-endpoint.ts";
import { parseProblem, describeFailure, throwIfBadInput } from "./sidecar-problem.ts";

export interface RedriveRequest {
  readonly demand: string;
  /** `delayed` selects the items that wait for a retry. @default "dead" */
  readonly state?: "dead" | "delayed" | undefined;
  /** Only items whose last error has this code. */
  readonly code: string | undefined;
  /** Only items older than this duration, such as `1h`. */
  readonly olderThan: string | undefined;
  /** The maximum over all queues. 0 only counts the items. */
  readonly limit: number;
}

export interface RedriveResult {
  /** The output of `spillway redrive --json`. */
  readonly body: {
    readonly redriven: number;
    /** The number of matching items that were not redriven. */
    readonly left: number;
    /** Those that a newer request of their unique key keeps dead, if any. They are not `left`. */
    readonly skipped?: number | undefined;
    /** One message for each queue that could not be queried. */
    readonly problems: readonly string[];
  };
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if a queue could not be queried, or if all were full. */
  readonly good: boolean;
}

/** The maximum number of items for one call to a sidecar, and for `--limit`. */
export const maxRedrive = 1_000;

const timeoutMs = 10_000;

const redriveResponse = z.object({
  redriven: z.number(),
  left: z.number(),
  skipped: z.number().default(0),
});
const liftResponse = z.object({ lifted: z.number() });

/**
 * Redrives at one sidecar after another until the limit is reached. The remaining sidecars only
 * count their items.
 * @param endpoints All sidecars that may have a queue of the Demand.
 * @throws {InspectError} `INPUT_REFUSED`, `UNKNOWN_DEMAND`, `NOTHING_ANSWERS`.
 */
export async function redriveItems(
  endpoints: readonly SidecarEndpoint[],
  request: RedriveRequest,
): Promise<RedriveResult> {
  const { demand, state, limit } = request;
  if (/[A-Z]/.test(demand)) {
    const remedy = "Name a Demand, or copy the whole ticket.";
    throw new InspectError("UNKNOWN_DEMAND", `"${demand}" is not the name of a Demand`, remedy);
  }
  const problems: string[] = [];
  let [queues, redriven, left, skipped] = [0, 0, 0, 0];
  for (const endpoint of endpoints) {
    const { failure: response, ...counts } = await redriveAt(endpoint, request, limit - redriven);
    redriven += counts.redriven;
    left += counts.left;
    skipped += counts.skipped;
    if (response === undefined || counts.redriven > 0) queues += 1;
    if (response !== undefined) problems.push(...problemsAt(endpoint, response));
  }
  if (queues === 0) throw noQueueError(demand, problems);
  const full = state !== "delayed" && redriven < limit && left > 0;
  const text = formatResult({ demand, state, redriven, left, skipped, full }, problems);
  const good = problems.length === 0 && (redriven > 0 || !full);
  return { body: { redriven, left, skipped: skipped || undefined, problems }, text, good };
}

/**
 * Redrives at one sidecar, in several calls if need be. An item that dies again meanwhile is not
 * redriven twice: the oldest go first, and only as many as matched at the first call.
 */
async function redriveAt(
  endpoint: SidecarEndpoint,
  { demand, state, code, olderThan }: RedriveRequest,
  limit: number,
): Promise<z.infer<typeof redriveResponse> & { readonly failure?: OpsResult }> {
  const path = `/v1/demands/${encodeURIComponent(demand)}/redrive`;
  let [redriven, left] = [0, Infinity];
  for (;;) {
    const batch = Math.min(maxRedrive, limit - redriven, left);
    const body = JSON.stringify({ state, code, olderThan, limit: batch });
    const needsToken = state === "delayed";
    const response = await endpoint.request({ method: "POST", path, body, timeoutMs, needsToken });
    const result = response.ok ? redriveResponse.safeParse(response.body).data : undefined;
    if (result === undefined) return { redriven, left: 0, skipped: 0, failure: response };
    redriven += result.redriven;
    left = Math.min(result.left, left - result.redriven);
    if (result.redriven < batch || redriven >= limit || left <= 0)
      return { ...result, redriven, left };
  }
}

/**
 * @param fairnessKey Empty for the items without one. If undefined, all holds end.
 * @throws {InspectError} `INPUT_REFUSED`, `UNKNOWN_DEMAND`, `NOTHING_ANSWERS`.
 */
export async function liftHolds(
  endpoints: readonly SidecarEndpoint[],
  { demand, fairnessKey }: { readonly demand: string; readonly fairnessKey?: string | undefined },
): Promise<{ readonly lifted: number; readonly problems: readonly string[] }> {
  const path = `/v1/demands/${encodeURIComponent(demand)}/lift-holds`;
  const body = JSON.stringify({ fairnessKey });
  const [counts, problems]: [number[], string[]] = [[], []];
  for (const endpoint of endpoints) {
    const response = await endpoint.request({
      method: "POST",
      path,
      body,
      timeoutMs,
      needsToken: true,
    });
    const result = response.ok ? liftResponse.safeParse(response.body).data : undefined;
    if (result !== undefined) counts.push(result.lifted);
    else problems.push(...problemsAt(endpoint, response));
  }
  if (counts.length === 0) throw noQueueError(demand, problems);
  return { lifted: counts.reduce((sum, count) => sum + count), problems };
}

/** A sidecar without the Demand is no problem. @throws {InspectError} `INPUT_REFUSED`. */
function problemsAt({ name }: SidecarEndpoint, response: OpsResult): string[] {
  if (response.ok && parseProblem(response.body)?.code === "UNKNOWN_DEMAND") return [];
  if (response.ok) throwIfBadInput(response.body, "the choice of items");
  return [`${name}: ${describeFailure(response)}`];
}

function noQueueError(demand: string, [problem]: readonly string[]): InspectError {
  if (problem !== undefined) {
    return new InspectError("NOTHING_ANSWERS", `no queue could be asked; ${problem}`, seeStatus);
  }
  const text = `no sidecar has a Demand "${demand}"`;
  return new InspectError("UNKNOWN_DEMAND", text, "spillway status lists the existing ones.");
}

function formatResult(
  facts: {
    readonly demand: string;
    readonly state: RedriveRequest["state"];
    readonly redriven: number;
    readonly left: number;
    readonly skipped: number;
    readonly full: boolean;
  },
  problems: readonly string[],
): string {
  const { demand, state = "dead", redriven, left, skipped, full } = facts;
  const items = redriven === 1 ? "item" : "items";
  const lines = [`redriven ${redriven} ${state} ${items} of ${demand}; ${left} left`];
  if (skipped > 0) lines.push(`${skipped} skipped, because their unique keys have newer requests.`);
  if (full) lines.push("The queue is full. Run the command again when it has room.");
  return `${[...lines, ...problems].join("\n")}\n`;
}
