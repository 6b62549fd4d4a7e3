/**
 * A backlog of small jobs is loaded as one binary value. Otherwise the database would print, and
 * the sidecar would parse, 28 columns of text for each row.
 *
 * Rows with an ordering key or a unique key need the lookups of `spillway.load`, and large ones
 * need its count of bytes. A packed load that meets one returns nothing, and costs a round trip. So
 * it is tried only if the last load had many rows, and could have been packed.
 *
 * The value has the time of the statement, and then each row as PostgreSQL's `record_send` writes
 * it: the number of fields, and for each its type, its length or -1 for null, and its bytes.
 */
import type { Lane, Statement } from "../window/index.ts";
import type { Columns } from "./rows.ts";

const minRows = 16;

/** The driver holds the value three times while it parses it. */
const maxPackedBytes = 1_048_576;

/** PostgreSQL counts µs from the year 2000. */
const epochUs = 946_684_800_000_000;

export class PackedLoads {
  /** The size of the last load's largest row. Infinity if that load gives no reason to pack. */
  #largestBytes = Infinity;

  /** @returns the bytes that each row may have, or undefined if the load is not to be packed. */
  maxRowBytes({ lanes, maxBytes }: Statement<"load">): number | undefined {
    const rows = lanes.reduce((sum, { count }) => sum + count, 0);
    // `rowOf` copies only a request of this size. A larger one would keep the whole value alive.
    const bytes = Math.min(Buffer.poolSize - 1, Math.min(maxBytes, maxPackedBytes) / rows);
    return this.#largestBytes <= bytes ? Math.floor(bytes) : undefined;
  }

  /** Call it after each load, packed or not. */
  loaded(rows: readonly Columns[]): void {
    const largest = rows.reduce((most, it) => Math.max(most, packedBytesOf(it)), 0);
    this.#largestBytes = rows.length < minRows ? Infinity : largest;
  }
}

function packedBytesOf({ has_job, ordering_key, unique_key, request, record }: Columns): number {
  if (!has_job || (ordering_key ?? unique_key) !== null) return Infinity;
  return (request?.length ?? 0) + (record?.length ?? 0);
}

/** Converts the result of `spillway.load_packed` into that of `spillway.load`. */
export function unpack(packed: Buffer, lanes: readonly Lane[]): Columns[] {
  const fields = new Fields(packed);
  const rows: Columns[] = [];
  while (fields.beginRow()) rows.push(readRow(fields, lanes));
  return rows;
}

/** It reads the fields in their order. The columns of keys are null. */
function readRow(fields: Fields, lanes: readonly Lane[]): Columns {
  const { priority: level = 0, key: tenant = "" } = lanes[(fields.number() ?? 0) - 1] ?? {};
  const row_id = fields.number() ?? 0;
  const secret = fields.bytes() ?? Buffer.alloc(0);
  const readyUs = fields.number() ?? 0;
  const recordedUs = fields.number() ?? 0;
  const deadlineUs = fields.number();
  const runAtUs = fields.number();
  const sequence = fields.number();
  const contract_tag = fields.number();
  const idempotency_key = fields.text();
  const kind = fields.text();
  const batch = fields.text();
  const options = fields.text();
  const request = fields.bytes();
  const record = fields.bytes();
  // biome-ignore format: one line for each column would hide the few that are computed.
  return {
    row_id, secret, level, tenant, sequence, contract_tag, idempotency_key, kind, batch, request,
    state: "ready", has_job: true, is_of_key: false,
    ready_us: readyUs + epochUs,
    age_ms: (fields.nowUs - recordedUs) / 1_000,
    ready_in_ms: (readyUs - recordedUs) / 1_000,
    deadline_in_ms: deadlineUs === null ? null : (deadlineUs - recordedUs) / 1_000,
    run_at_ms: runAtUs === null ? null : (runAtUs + epochUs) / 1_000,
    options: options === null ? null : (JSON.parse(options) as Columns["options"]),
    // A job retains parts of its record, such as a checkpoint.
    record: record && Buffer.from(record),
    due_in_ms: null, added_ms_ago: null, ordering_key: null, unique_key: null,
    keeps_existing: null, merged_into: null, running_row_id: null,
  };
}

class Fields {
  readonly nowUs: number;
  readonly #packed: Buffer;
  /** The bytes of the last field that was read. */
  #start = 0;
  #end = 8;

  constructor(packed: Buffer) {
    this.#packed = packed;
    this.nowUs = this.#integer();
  }

  /** @returns false after the last row. */
  beginRow(): boolean {
    this.#end += 4;
    return this.#end < this.#packed.length;
  }

  /** Reads an `int`, a `bigint` or a `timestamptz`. */
  number(): number | null {
    return this.#next() ? this.#integer() : null;
  }

  text(): string | null {
    return this.#next() ? this.#packed.toString("utf8", this.#start, this.#end) : null;
  }

  bytes(): Buffer | null {
    return this.#next() ? this.#packed.subarray(this.#start, this.#end) : null;
  }

  /** @returns false if the field is null. */
  #next(): boolean {
    const length = this.#packed.readInt32BE(this.#end + 4);
    this.#start = this.#end + 8;
    this.#end = this.#start + Math.max(0, length);
    return length >= 0;
  }

  #integer(): number {
    const high = this.#packed.readInt32BE(this.#start);
    if (this.#end - this.#start === 4) return high;
    return high * 2 ** 32 + this.#packed.readUInt32BE(this.#start + 4);
  }
}
