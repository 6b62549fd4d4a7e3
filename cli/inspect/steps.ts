/**
 * Reads the checkpoint in which both clients save a job's steps, sleeps, batches and cursor. A
 * program that uses gRPC or HTTP may save any bytes, so only the size of other formats is reported.
 * No I/O.
 */
import { z } from "zod";
import { formatExactJson, parseExactJson } from "../../sidecar/contract/exact-json.ts";

/** A `result` is compact JSON. It is as secret as a payload, and so is a cursor. */
export type SavedStep = { readonly name: string } & (
  | {
      readonly type: "step";
      readonly result?: string | undefined;
      readonly durationMs?: number | undefined;
      readonly failure?: SavedFailure | undefined;
    }
  | { readonly type: "sleep"; readonly untilAtMs: number }
  | {
      readonly type: "batch";
      readonly demand: string;
      readonly id: string;
      /** The pages whose acknowledgement the parent has saved. */
      readonly pages: number;
      /** The final counts, once the parent has seen the batch end. */
      readonly result?: z.output<typeof finalCounts> | undefined;
      readonly failure?: SavedFailure | undefined;
    }
);

export interface SavedFailure {
  readonly code: string;
  readonly message: string;
  /** Another step has begun after it, so no redrive forgets it. */
  readonly isFollowed: boolean;
}

export interface SavedProgress {
  readonly sizeBytes: number;
  /** In the order of their first save. Absent if the checkpoint is of another form. */
  readonly steps?: readonly SavedStep[];
  /** Compact JSON. */
  readonly cursor?: string | undefined;
}

/** A `Date` cannot hold a later time. */
const maxEpochMs = 8.64e15;

const name = z.string().min(1).max(256);
const count = z.int().min(0);
const absent = z.never().optional();
const durationMs = z.number().optional();

const failure = z
  .object({ code: z.string(), message: z.string(), isFollowed: z.boolean().default(false) })
  .optional();

const finalCounts = z.object({
  added: count,
  done: count,
  dead: count,
  cancelled: count,
  expired: count,
  wasCancelled: z.boolean(),
});

const batch = z.object({
  demand: z.string().regex(/^[a-z0-9][-a-z0-9.]{0,252}$/),
  id: z.string().regex(/^[1-4]\.[ -~]{1,510}$/),
  pages: count,
});

const entry = z.union([
  z
    .object({ name, batch, failure, result: finalCounts.optional() })
    .transform(({ batch: fields, ...it }): SavedStep => ({ type: "batch", ...it, ...fields })),
  z
    .object({ name, untilEpochMs: z.number().min(0).max(maxEpochMs), batch: absent })
    .transform((it): SavedStep => ({ type: "sleep", name: it.name, untilAtMs: it.untilEpochMs })),
  z
    .object({
      name,
      durationMs,
      failure,
      result: z.unknown().optional(),
      untilEpochMs: absent,
      batch: absent,
    })
    .transform((it): SavedStep => ({ type: "step", ...it, result: textOf(it.result) })),
]);

const checkpoint = z.object({ cursor: z.unknown().optional(), steps: z.array(entry) });

/** It never throws. */
export function parseCheckpoint(bytes: Uint8Array): SavedProgress {
  const sizeBytes = bytes.length;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    const { steps, cursor } = checkpoint.parse(parseExactJson(text));
    return { sizeBytes, steps, cursor: textOf(cursor) };
  } catch {
    // It is not UTF-8, not JSON, not of this form, or nested too deeply for the stack.
    return { sizeBytes };
  }
}

function textOf(value: unknown): string | undefined {
  return value === undefined ? undefined : formatExactJson(value);
}
