/** Converts between the columns of sql/window.sql and the rows and changes of a window. */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { jobCodec, recordCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import type { Job as JobRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { ambiguityOf, formatCronRefusal } from "../../../runtime/pure/cron-rule.ts";
import { type AddOptions, defaultPriority, optionsMessage } from "../core/add-options.ts";
import { blankRecord } from "../jobs/state-records.ts";
import {
  hasLeftKey,
  levelOf,
  optionsOfLevel,
  type Row,
  type RowChange,
  type RowName,
  rowJobIds,
  type Statement,
} from "../window/index.ts";
import { type Arguments, sparseOf } from "./shared-calls.ts";

/** The columns of the view `loaded` that a sidecar reads. */
export interface Columns {
  readonly row_id: number;
  readonly secret: Buffer;
  readonly state: Row["state"];
  readonly level: number;
  readonly tenant: string;
  readonly ready_us: number;
  readonly has_job: boolean;
  readonly is_of_key: boolean;
  readonly unique_key: string | null;
  readonly keeps_existing: boolean | null;
  readonly merged_into: number | null;
  readonly running_row_id: number | null;
  readonly added_ms_ago: number | null;
  readonly age_ms: number;
  readonly ready_in_ms: number;
  readonly due_in_ms: number | null;
  readonly deadline_in_ms: number | null;
  readonly run_at_ms: number | null;
  readonly sequence: number | null;
  readonly contract_tag: number | null;
  readonly ordering_key: string | null;
  readonly idempotency_key: string | null;
  readonly kind: string | null;
  readonly batch: string | null;
  readonly options: (AddOptions & { readonly isRun?: true }) | null;
  readonly request: Buffer | null;
  readonly record: Buffer | null;
}

export const columnNames =
  "row_id, secret, state, level, tenant, ready_us, has_job, age_ms, ready_in_ms, due_in_ms, " +
  "deadline_in_ms, run_at_ms, sequence, contract_tag, ordering_key, idempotency_key, " +
  "kind, batch, options, request, record, is_of_key, unique_key, keeps_existing, " +
  "merged_into, running_row_id, added_ms_ago";

/** Encodes JSON by the Demand's contract. `problem` must not show the payload. */
export type RequestReader = (
  json: Uint8Array,
) => { readonly request: Uint8Array; readonly contractTag: number } | { readonly problem: string };

const noBytes = new Uint8Array(0);
export const secretBytes = 8;
const jobIdFields = { nodeId: 1, incarnation: 2, sequence: 3, mac: 4, demand: 5 };

/** Makes the same job ids as `spillway.job_id`. */
export class RowJobIdIssuer {
  readonly #bytes: Buffer;
  readonly #idAt: number;

  constructor(demand: string) {
    const head = new BinaryWriter()
      .tag(jobIdFields.demand, WireType.LengthDelimited)
      .string(demand)
      .tag(jobIdFields.nodeId, WireType.LengthDelimited)
      .string(rowJobIds.issuer)
      .tag(jobIdFields.incarnation, WireType.Varint)
      .uint32(1)
      .tag(jobIdFields.sequence, WireType.Varint)
      .finish();
    const tail = new BinaryWriter().uint64(rowJobIds.offset).tag(jobIdFields.mac, WireType.Bit64);
    this.#idAt = head.length;
    this.#bytes = Buffer.concat([head, tail.finish(), Buffer.alloc(secretBytes)]);
  }

  nameOf(rowId: number, secret: Uint8Array): RowName {
    const bytes = this.#bytes;
    for (let at = 0, rest = rowId; at < 6; at += 1, rest = Math.floor(rest / 128)) {
      bytes[this.#idAt + at] = (rest % 128) | 128;
    }
    bytes.set(secret, bytes.length - secretBytes);
    return { rowId, jobId: bytes.toString("base64url") };
  }
}

export function rowOf(columns: Columns, idIssuer: RowJobIdIssuer, readRequest: RequestReader): Row {
  const { state, level: priority, tenant: key, ready_us: fromUs, request, contract_tag } = columns;
  const { rowId, jobId } = idIssuer.nameOf(columns.row_id, columns.secret);
  const uniqueKey = columns.is_of_key ? scopedKeyOf(columns) : undefined;
  const mergedInto = columns.merged_into ?? undefined;
  if (!columns.has_job)
    return { rowId, jobId, state, priority, key, fromUs, uniqueKey, mergedInto };
  const record = recordOf(columns);
  record.id = jobId;
  let problem: string | undefined;
  if (request !== null) {
    const read =
      contract_tag === null ? readRequest(request) : { request, contractTag: contract_tag };
    if ("problem" in read) {
      problem = read.problem;
      record.request = request;
    } else Object.assign(record, read);
    // A small buffer is a slice of Node's pool, and would keep all the garbage around it alive.
    if (record.request.length < Buffer.poolSize) record.request = new Uint8Array(record.request);
  }
  const job = { record, ageMs: columns.age_ms, sequence: columns.sequence ?? 0, problem };
  const row = { rowId, jobId, state, priority, key, fromUs, uniqueKey, job };
  if (state !== "unmerged") return row;
  const keepsExisting = columns.keeps_existing === true;
  const { cron, timeZone = "UTC" } = columns.options ?? {};
  const isUnchecked = cron !== undefined && contract_tag === null;
  const wrong = isUnchecked ? ambiguityOf({ cron, timeZone }) : undefined;
  const ambiguity = wrong && formatCronRefusal(wrong);
  return { ...row, keepsExisting, ambiguity, runningRowId: columns.running_row_id ?? undefined };
}

/** None of its parts can have a control character. A schedule's key is not that of its runs. */
function scopedKeyOf({ tenant, kind, unique_key, options }: Columns): string {
  return `${tenant}\n${kind ?? ""}\n${unique_key}${options?.cron === undefined ? "" : "\n"}`;
}

/** The columns have the last word on the times, because scans act on them. */
function recordOf(columns: Columns): JobRecord {
  const record = columns.record === null ? newRecord(columns) : jobCodec.decode(columns.record);
  record.readyInMs = columns.due_in_ms ?? 0;
  record.deadlineInMs = columns.deadline_in_ms ?? undefined;
  if (columns.tenant !== "" && record.options?.tenant === undefined) {
    // Version 1 of the schema has records of ended jobs that have lost their tenant.
    record.options = optionsMessage({ ...record.options, tenant: columns.tenant });
  }
  if (columns.record !== null && columns.level !== levelOf(record.options)) {
    // The window would look for the job in another lane. An ended job has lost its cost, and so has
    // one whose record a sidecar of schema 2 has written.
    record.options = optionsMessage({ ...record.options, ...optionsOfLevel(columns.level) });
  }
  // These count within one queue, which is another at each load.
  record.position = 0;
  record.outcomeNumber = undefined;
  if (record.debounce !== undefined && columns.added_ms_ago !== null) {
    // A record does not age while it travels. Over many merges, that would move a debounce's limit.
    const lostMs = columns.added_ms_ago - record.createdMsAgo;
    record.createdMsAgo += lostMs;
    record.debounce.firstMsAgo += lostMs;
    record.debounce.changedMsAgo += lostMs;
  }
  return record;
}

function newRecord(columns: Columns): JobRecord {
  const record = blankRecord("", "ready");
  const { priority } = optionsOfLevel(columns.level);
  record.run = 1;
  record.readyMsAgo = -columns.ready_in_ms;
  record.lifetimeMs = columns.deadline_in_ms ?? undefined;
  record.batch = columns.batch ?? undefined;
  record.isRun = columns.options?.isRun;
  record.options = optionsMessage({
    $typeName: "spillway.app.v1.AddOptions",
    priority: priority === defaultPriority ? undefined : priority,
    runAtEpochMs: columns.run_at_ms === null ? undefined : Math.round(columns.run_at_ms),
    kind: columns.kind ?? undefined,
    tenant: columns.tenant || undefined,
    orderingKey: columns.ordering_key ?? undefined,
    idempotencyKey: columns.idempotency_key ?? undefined,
    uniqueKey: columns.unique_key ?? undefined,
    ...columns.options,
  });
  return record;
}

export type EncodedWrite = ReturnType<typeof encodeWrite>;

/** @param id that of the Demand. */
export function encodeWrite(id: number, write: Statement<"write">) {
  const changes = write.rows.flatMap(({ record, ...change }) =>
    record === undefined ? [] : { ...change, record, bytes: encodeRecord(record) },
  );
  return { id, term: write.term, changes, others: otherChanges(write) };
}

/** The arguments of `spillway.write`. */
export function writeArguments(writes: readonly EncodedWrite[]): Arguments {
  const changes = writes.flatMap((it) => it.changes);
  let end = 1;
  const column = (of: (change: (typeof changes)[number]) => number | string): string =>
    `{${changes.map(of).join(",")}}`;
  const sparse = (of: (change: (typeof changes)[number]) => unknown) => sparseOf(changes, of);
  return {
    demand_ids: writes.map(({ id }) => id),
    held_terms: writes.map(({ term }) => term),
    row_ids: column(({ rowId }) => rowId),
    states: column(({ record, isBlocked }) => (isBlocked ? "blocked" : record.state)),
    sequences: column(({ sequence }) => sequence),
    record_starts: column(({ bytes }) => (end += bytes.length) - bytes.length),
    record_lengths: column(({ bytes }) => bytes.length),
    records: Buffer.concat(changes.map(({ bytes }) => bytes)),
    due_ms: sparse(({ record }) => (record.state === "delayed" ? record.readyInMs : undefined)),
    deadline_ms: sparse(({ record, isRedriven }) => (isRedriven ? record.deadlineInMs : undefined)),
    moves: sparse(moveOf),
    codes: sparse(({ failure }) => failure && storable(failure.code)),
    patterns: sparse(({ failure }) => failure?.pattern && storable(failure.pattern)),
    failed_ms: sparse(({ record }) => failedMsAgo(record)),
    are_retries: sparse(({ record }) => (record.isRetryDelay === true ? "true" : undefined)),
    other_changes: writes.map(({ others }) => others),
  };
}

function moveOf({ record, isRedriven, goesBack, isUnserved }: RowChange): string | undefined {
  if (record !== undefined && hasLeftKey(record)) return "superseded";
  if (record?.isAside === true) return "aside";
  if (isRedriven) return "redriven";
  if (isUnserved) return "unserved";
  return goesBack ? "back" : undefined;
}

function failedMsAgo({ errors }: JobRecord): number | undefined {
  const last = errors.at(-1);
  return last && last.startedMsAgo - last.durationMs;
}

/** The record of a job in a final state has the start of its request, and the row has none. */
function encodeRecord(record: JobRecord): Uint8Array {
  const hasExcerpt = record.outcome !== undefined && record.state !== "dead";
  return jobCodec.encode({
    ...record,
    id: "",
    request: hasExcerpt ? record.request : noBytes,
  });
}

function otherChanges({ rows, states, merges, adds }: Statement<"write">): string | undefined {
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  const deleted = rows.flatMap(({ rowId, record }) => (record === undefined ? rowId : []));
  if (deleted.length + adds.length + states.length + merges.length === 0) return undefined;
  return JSON.stringify({
    adds: adds.map(({ options, request }) =>
      typeof request === "number"
        ? { options, scheduleRowId: request }
        : { options, request: base64(request) },
    ),
    deleted,
    merges,
    states: states.map(({ sequence, record }) => ({
      sequence,
      record:
        record && base64(recordCodec.encode({ sequence: 0n, kind: record, hasSameRequest: false })),
    })),
  });
}

/** A worker's text may have a NUL, which PostgreSQL refuses. */
export function storable(text: string): string {
  return text.replaceAll("\0", "\ufffd");
}
