/** The part of `spillway explain` for a job's steps. It asks the queues of its open batches. */
import type { ListedJob } from "../../sidecar/reports/inspection.ts";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import { type BatchCounts, readBatch } from "./demand-admin.ts";
import { sentence } from "./problem.ts";
import { fetchPayloads } from "./queue-reports.ts";
import type { SidecarEndpoint } from "./sidecar-endpoint.ts";
import { parseCheckpoint, type SavedFailure, type SavedProgress, type SavedStep } from "./steps.ts";

interface BatchLook {
  /** `adding`: further pages may follow. `unknown`: `problem` says why, as a sentence. */
  readonly state: "adding" | "running" | "ended" | "cancelled" | "unknown";
  readonly counts?: Omit<BatchCounts, "pages" | "isSealed" | "wasCancelled">;
  readonly problem?: string;
}

type SavedBatch = Extract<SavedStep, { type: "batch" }>;

type ExplainedStep =
  | Exclude<SavedStep, SavedBatch>
  | (Omit<SavedBatch, "pages" | "result"> & BatchLook & { readonly isAwaited: boolean });

export interface ExplainedProgress extends Omit<SavedProgress, "steps"> {
  readonly steps?: readonly ExplainedStep[] | undefined;
  /** Why the checkpoint could not be read, as a sentence. */
  readonly problem?: string;
}

/** The step of a job's last attempt, which the checkpoint does not have. */
export interface UnsavedStep {
  readonly name: string;
  readonly isRunning: boolean;
}

/** The sidecars that may have a Demand. */
export type EndpointsOf = (demand: string) => Promise<readonly SidecarEndpoint[]>;

/** A checkpoint may name hundreds of open batches, and the console asks every two seconds. */
const maxLooks = 20;

/** The command prints this many characters of a result. Its JSON has all. */
const maxResultLength = 120;

const barWidth = 20;

export async function readProgress(
  primary: SidecarEndpoint,
  job: { readonly id: string; readonly sizeBytes: number },
  endpointsOf: EndpointsOf,
): Promise<ExplainedProgress | undefined> {
  const fetched = await fetchPayloads(primary, job.id, "checkpoint");
  if (!fetched.ok) {
    const problem = sentence(`Its steps cannot be read: ${fetched.reason}`);
    return { sizeBytes: job.sizeBytes, problem };
  }
  if (fetched.value.checkpoint === undefined) return undefined;
  const saved = parseCheckpoint(Buffer.from(fetched.value.checkpoint, "base64"));
  let looks = 0;
  const explained = saved.steps?.map(async (step): Promise<ExplainedStep> => {
    if (step.type !== "batch") return step;
    const { result, pages: _pages, ...batch } = step;
    if (result !== undefined) {
      const ended = lookOf({ ...result, open: 0, isSealed: true });
      return { ...batch, ...ended, isAwaited: false };
    }
    const look =
      ++looks > maxLooks
        ? unknown(`Only the first ${maxLooks} open batches are read`)
        : await lookAtBatch(endpointsOf, step);
    return { ...batch, ...look, isAwaited: true };
  });
  return { ...saved, steps: explained && (await Promise.all(explained)) };
}

/** @param batch `pages` are those that its parent has saved, if that is known. */
export async function lookAtBatch(
  endpointsOf: EndpointsOf,
  batch: { readonly demand: string; readonly id: string; readonly pages?: number },
): Promise<BatchLook> {
  try {
    const found = await readBatch(await endpointsOf(batch.demand), batch);
    if (found !== undefined && found.pages >= (batch.pages ?? 0)) return lookOf(found);
    if (batch.pages === undefined) return unknown("The queue has no such batch, or no longer");
    // A parent saves its entry before it sends the first page.
    if (batch.pages === 0) return { state: "adding" };
    return unknown(
      "The queue has lost this batch or some of its pages, so it ends with BATCH_LOST",
    );
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return unknown(`Its counts cannot be read: ${error.message}`);
  }
}

function unknown(problem: string): BatchLook {
  return { state: "unknown", problem: sentence(problem) };
}

function lookOf(batch: Omit<BatchCounts, "pages">): BatchLook {
  const { isSealed, wasCancelled, added, open, done, dead, cancelled, expired } = batch;
  const sealed = open > 0 ? "running" : "ended";
  const state = wasCancelled ? "cancelled" : isSealed ? sealed : "adding";
  return { state, counts: { added, open, done, dead, cancelled, expired } };
}

/**
 * Says what a sleeping job waits for. The queue knows only the time of its next delivery.
 * @returns undefined if the checkpoint has nothing to wait for, as after a snooze.
 */
export function describeWaits(
  progress: ExplainedProgress | undefined,
  nowMs: number,
): string | undefined {
  const waits = (progress?.steps ?? []).flatMap((step) => {
    const name = JSON.stringify(step.name);
    if (step.type === "sleep" && step.untilAtMs > nowMs) {
      return `at the step ${name} until ${new Date(step.untilAtMs).toISOString()}`;
    }
    const isAwaited = step.type === "batch" && step.isAwaited && step.failure === undefined;
    return isAwaited ? `until the batch ${name} has ended` : [];
  });
  return waits.length === 0 ? undefined : `it sleeps ${formatList(waits)}`;
}

/** @returns sentences for a dead job whose last failure a redrive would not forget. */
export function redriveWarningOf(
  { attempts, state }: ListedJob,
  progress: ExplainedProgress | undefined,
): string | undefined {
  const saved = progress?.steps?.find(({ name }) => name === attempts.at(-1)?.step);
  if (state !== "dead" || saved?.type === "sleep" || !saved?.failure?.isFollowed) return undefined;
  return (
    `A redrive does not repeat ${JSON.stringify(saved.name)}, because the steps after it may ` +
    "have undone earlier work. Only a restart repeats all steps."
  );
}

function formatList(parts: readonly string[]): string {
  const shown = parts.slice(0, 3);
  if (parts.length > shown.length) shown.push(`${parts.length - shown.length} more`);
  return shown.join(" and ");
}

/** The queue hears of a step up to a second late, so the checkpoint may already have its end. */
export function unsavedStepOf(
  { attempts, state, waitsForRetry }: ListedJob,
  progress: ExplainedProgress | undefined,
): UnsavedStep | undefined {
  const { step: name, end } = attempts.at(-1) ?? {};
  const isRunning = end === "running";
  if (name === undefined || !(isRunning || waitsForRetry || state === "dead")) return undefined;
  const saved = progress?.steps?.find((it) => it.name === name);
  const isForgotten =
    state !== "dead" && saved?.type === "step" && saved.failure?.isFollowed === false;
  return saved === undefined || isForgotten ? { name, isRunning } : undefined;
}

export function formatProgress(progress: ExplainedProgress): string[] {
  const { sizeBytes, steps, cursor, problem } = progress;
  if (steps === undefined) return [`checkpoint  ${sizeBytes} bytes`, ...(problem ? [problem] : [])];
  return [
    ...(steps.length === 0 ? [] : ["steps", ...steps.flatMap(formatStep)]),
    ...(cursor === undefined ? [] : [`cursor  ${clip(cursor)}`]),
  ];
}

const batchWords = {
  adding: "adding jobs",
  running: "all added",
  ended: "ended",
  cancelled: "cancelled",
  unknown: "unknown",
} as const;

function formatStep(step: ExplainedStep): string[] {
  const head = `  ${step.name}  `;
  if (step.type === "step") {
    const { durationMs, failure, result } = step;
    const after = durationMs === undefined ? "" : ` after ${durationMs} ms`;
    if (failure !== undefined) return [`${head}failed${after}: ${formatFailure(failure)}`];
    return [`${head}done${after}${result ? `: ${clip(result)}` : ""}`];
  }
  if (step.type === "sleep")
    return [`${head}sleep until ${new Date(step.untilAtMs).toISOString()}`];
  const { demand, id, state, counts, problem, failure } = step;
  const title =
    failure === undefined
      ? `${head}batch in ${demand}, ${batchWords[state]}: ${id}`
      : `${head}batch in ${demand}, failed: ${id}: ${formatFailure(failure)}`;
  if (counts === undefined) return [title, ...(problem ? [`    ${problem}`] : [])];
  const { added, ...parts } = counts;
  const filled = added === 0 ? 0 : Math.floor((barWidth * (added - parts.open)) / added);
  const bar = "#".repeat(Math.max(0, filled)).padEnd(barWidth, ".");
  const numbers = Object.entries(parts).flatMap(([name, it]) => (it ? `${it} ${name}` : []));
  return [title, `    [${bar}] ${[`${added} added`, ...numbers].join(", ")}`];
}

function formatFailure({ code, message }: SavedFailure): string {
  return [code, message].filter(Boolean).join(": ");
}

function clip(text: string): string {
  return text.length > maxResultLength ? `${text.slice(0, maxResultLength).toWellFormed()}…` : text;
}
