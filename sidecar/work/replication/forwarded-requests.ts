/**
 * A backup is not sent the large requests that it has forwarded itself. It still has them, because
 * the response to an add waits until the backup has confirmed the job. So the job's first record
 * only names the add, which saves one of the two trips of such a payload between the pods.
 *
 * The backup drops a request earlier if its caller has gone, or the add has timed out. It then
 * stores nothing of the message, and says that it lacks a request. The primary retains whole
 * messages while they are in flight, and sends those again, as it does on a new connection.
 */
import type { Job } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type {
  Changes,
  ForwardedAdd,
} from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { maxExcerptBytes } from "../core/limits.ts";
import { jobIn } from "../jobs/state-records.ts";
import type { Forwarder } from "./forwarder.ts";

const noBytes = new Uint8Array(0);

/** The primary's end, for one backup. */
export class ForwardedRequests {
  /** The entry of an add that is refused ends with its request. */
  readonly #adds = new WeakMap<Uint8Array, Pick<ForwardedAdd, "number" | "id">>();

  note(adds: readonly ForwardedAdd[]): void {
    for (const { request, number, id } of adds) {
      if (request.length > maxExcerptBytes) this.#adds.set(request, { number, id });
    }
  }

  /** @returns the message without the requests that were noted. The given one stays whole. */
  leaveOut(changes: Changes): Changes {
    const { records: whole } = changes;
    if (whole === undefined) return changes;
    const forwardedNumbers = whole.records.map(({ kind }) => this.#takeNumber(jobIn(kind)));
    if (forwardedNumbers.every((number) => number === 0)) return changes;
    const records = whole.records.map((record, index) => {
      const { kind } = record;
      if (kind.case !== "job" || forwardedNumbers[index] === 0) return record;
      return { ...record, kind: { ...kind, value: { ...kind.value, request: noBytes } } };
    });
    return { ...changes, records: { ...whole, records }, forwardedNumbers };
  }

  /** @returns the number of the add that has created this job, only once. Otherwise 0. */
  #takeNumber(job: Job | undefined): number {
    if (job === undefined || job.request.length <= maxExcerptBytes) return 0;
    const add = this.#adds.get(job.request);
    this.#adds.delete(job.request);
    return add?.id === job.id ? add.number : 0;
  }
}

/** The backup's end. It puts its requests back into a message. @returns false if it lacks one. */
export function restoreRequests(changes: Changes, forwarder: Forwarder): boolean {
  return changes.forwardedNumbers.every((number, index) => {
    if (number === 0) return true;
    const job = jobIn(changes.records?.records[index]?.kind);
    const add = forwarder.pendingAdd(number);
    // A Demand that is created again has a new forwarder, whose numbers begin again.
    if (job === undefined || add?.id !== job.id) return false;
    job.request = add.request;
    return true;
  });
}
