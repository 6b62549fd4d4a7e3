/**
 * Inserts the adds of a sidecar's programs, in order and in batches. Each row has a receipt
 * (../jobs/receipts.ts), so a batch whose outcome is unknown is simply sent again.
 */
import { randomBytes } from "node:crypto";
import { type JobState, jobStates } from "../core/job.ts";
import { refused, type WorkRefusal, type WorkResult } from "../core/refusal.ts";
import { erasedTenant } from "../core/tombstone.ts";
import { StatementSize } from "../window/index.ts";
import { type Inserted, plainAddsOf, type RowAdd } from "./add-statement.ts";
import type { Time } from "./connection.ts";
import type { DemandRows } from "./demand-rows.ts";
import { DatabaseError } from "./problems.ts";
import { storable } from "./rows.ts";
import type { AddOrigin } from "../queue/demand-events.ts";

const batchLimits = { adds: 1_000, bytes: 8 * 1_048_576 } as const;
const pendingLimits = { adds: 9_000, bytes: 64 * 1_048_576 } as const;

/** An add that is not committed in this time is refused. */
const timeoutMs = 20_000;
const retryMs = 250;

/** Adds wait this long for an open transaction that has one of their keys. */
const lockWaitMs = 1_000;

export type Added = WorkResult<{ readonly id: string; readonly state: JobState }>;

interface PendingAdd extends RowAdd {
  readonly receipt: string;
  readonly timeoutAtMs: number;
  readonly resolve: (added: Added) => void;
  /** A statement with it may have been committed. */
  mayExist: boolean;
}

export class Adds {
  readonly #demand: DemandRows;
  readonly #components: Time;
  readonly #onInserted: () => void;
  /** Stands in for the producer's id in adds that have none. */
  readonly #id = randomBytes(9).toString("base64url");
  readonly #size = new StatementSize();
  /** The oldest first. */
  readonly #pending = new Set<PendingAdd>();
  #pendingBytes = 0;
  #lastNumber = 0;
  #inserting: Promise<void> | undefined;
  #lastProblem = "The database has not responded.";

  /** @param onInserted is called after each statement, when its adds have their results. */
  constructor(demand: DemandRows, components: Time, onInserted: () => void) {
    this.#onInserted = onInserted;
    this.#demand = demand;
    this.#components = components;
  }

  /** Resolves when no add is pending. */
  async drained(): Promise<void> {
    await this.#inserting;
  }

  /** Never rejects. The caller has validated the add. */
  add(add: RowAdd, origin: AddOrigin | undefined): Promise<Added> {
    const { size } = this.#pending;
    if (
      size >= pendingLimits.adds ||
      this.#pendingBytes + add.request.length > pendingLimits.bytes
    ) {
      return Promise.resolve(refused(tooMany(size)));
    }
    const {
      producerId = this.#id,
      number = (this.#lastNumber +=
        1),
      isRepeat = false,
    } = origin ?? {};
    const receipt = `${storable(producerId.toWellFormed())} ${number.toString(36)}`;
    const timeoutAtMs = this.#components.clock.nowMs() + timeoutMs;
    return new Promise((resolve) => {
      this.#pending.add({ ...add, receipt, timeoutAtMs, resolve, mayExist: isRepeat });
      this.#pendingBytes += add.request.length;
      this.#inserting ??= this.#insertAll();
    });
  }

  /** Refuses the pending adds. */
  close(): void {
    for (const it of this.#pending) this.#end(it, refused(away(it, "The sidecar is ending.")));
  }

  async #insertAll(): Promise<void> {
    const { clock, timers } = this.#components;
    await new Promise(setImmediate);
    let isCareful = false;
    while (this.#pending.size > 0) {
      const startMs = clock.nowMs();
      const error = await this.#insert(this.#nextBatch(), isCareful);
      isCareful = error?.code === "BUSY";
      // A smaller batch would only wait for the same locks more often.
      if (!isCareful) this.#size.ended(clock.nowMs() - startMs, error !== undefined);
      if (error === undefined) continue;
      this.#lastProblem = error.message;
      for (const it of this.#pending) {
        const isFinal = error.code === "FULL" || error.code === "SET_UP";
        if (error.code === "FULL" && !it.mayExist) {
          this.#end(it, refused({ code: "STORAGE_FULL", detail: error.message }));
        } else if (isFinal || clock.nowMs() >= it.timeoutAtMs) {
          this.#end(it, refused(away(it, this.#lastProblem)));
        }
      }
      if (!isCareful) await new Promise<void>((resolve) => void timers.after(retryMs, resolve));
    }
    this.#inserting = undefined;
  }

  #nextBatch(): PendingAdd[] {
    const batch: PendingAdd[] = [];
    let bytes = 0;
    for (const it of this.#pending) {
      bytes += it.request.length;
      const isFull =
        batch.length === this.#size.of(batchLimits.adds) ||
        bytes > this.#size.of(batchLimits.bytes);
      if (isFull && batch.length > 0) break;
      batch.push(it);
    }
    return batch;
  }

  async #insert(
    batch: readonly PendingAdd[],
    isCareful: boolean,
  ): Promise<DatabaseError | undefined> {
    const demand = this.#demand;
    let isSent = false;
    try {
      const { id } = await demand.registration();
      const sizeBytes = batch.reduce((sum, { request }) => sum + request.length, 0);
      isSent = true;
      const share = Math.max(
        batch.length / this.#size.of(batchLimits.adds),
        sizeBytes / this.#size.of(batchLimits.bytes),
      );
      const { shared } = demand.database;
      const options = isCareful ? { share: 1 } : { share, lockWaitMs };
      const plain = isCareful ? undefined : plainAddsOf(id, batch);
      const rows =
        (plain && (await shared.addPlain.call(plain, options))) ??
        (await shared.add.call({ id, adds: batch, isCareful }, options));
      for (const [index, add] of batch.entries()) this.#end(add, this.#resultOf(rows[index], add));
      this.#onInserted();
      return undefined;
    } catch (error) {
      const known =
        error instanceof DatabaseError ? error : new DatabaseError("AWAY", "It failed.");
      if (known.code !== "BUSY") demand.forgetRegistration();
      if (isSent && known.code === "AWAY") for (const it of batch) it.mayExist = true;
      return known;
    }
  }

  #resultOf(
    { row_id: rowId = null, secret = null, state }: Partial<Inserted> = {},
    add: PendingAdd,
  ): Added {
    if (state === "conflict") {
      const detail =
        "The idempotency key was already used for another request. Use a new key for new work.";
      const value = add.options.idempotencyKey ?? "";
      return refused({ code: "IDEMPOTENCY_CONFLICT", detail, value });
    }
    if (state === "erased") return refused(erasedTenant);
    if (state === "busy" || rowId === null || secret === null) {
      return refused(away(add, "An open transaction has the same key, or has locked the table."));
    }
    const { jobId: id } = this.#demand.idIssuer.nameOf(rowId, secret);
    return { ok: true, value: { id, state: jobStates.find((it) => it === state) ?? "ready" } };
  }

  #end(add: PendingAdd, added: Added): void {
    if (this.#pending.delete(add)) this.#pendingBytes -= add.request.length;
    add.resolve(added);
  }
}

function away({ mayExist }: PendingAdd, cause: string): WorkRefusal {
  if (!mayExist) {
    return { code: "QUEUE_AWAY", detail: `The job was not added. ${cause}`, retryAfterMs: 1_000 };
  }
  const detail = `The job may exist. Repeat the add with an idempotency key. ${cause}`;
  return { code: "QUEUE_AWAY", detail };
}

function tooMany(size: number): WorkRefusal {
  const { adds, bytes } = pendingLimits;
  const detail =
    `${String(size)} adds of this pod already wait for the database. Allowed are ` +
    `${String(adds)} adds and ${String(bytes)} bytes. Try again later.`;
  return { code: "TOO_MANY_WAITERS", detail, bound: adds, value: size, retryAfterMs: 1_000 };
}
