/**
 * Builders for the messages that the engines send. They use object literals because `create()`
 * walks the descriptor for each message and is ten times slower. A test checks that both give the
 * same values.
 */
import type {
  Delivery,
  Lease,
  Workers,
  SettledStatus,
  ToDemand,
  ToWorker,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";

type ToWorkerKind = Exclude<ToWorker["kind"], { case: undefined }>;
type ToDemandKind = Exclude<ToDemand["kind"], { case: undefined }>;

export function toWorker(kind: ToWorkerKind): ToWorker {
  return { $typeName: "spillway.work.v1.ToWorker", kind };
}

export function toDemand(kind: ToDemandKind): ToDemand {
  return { $typeName: "spillway.work.v1.ToDemand", kind };
}

/** The wire identifier of one delivery of a job. */
export function leaseOf(sequence: number, delivery: number): Lease {
  return { $typeName: "spillway.work.v1.Lease", sequence: BigInt(sequence), delivery };
}

export function deliver(jobs: Delivery[]): ToWorker {
  return toWorker({ case: "deliver", value: { $typeName: "spillway.work.v1.Deliver", jobs } });
}

/** Reports the same status for several leases. */
export function settled(leases: Lease[], status: SettledStatus, state: string): ToWorker {
  return toWorker({
    case: "settled",
    value: { $typeName: "spillway.work.v1.Settled", leases, status, state },
  });
}

/** The maximum number of leases in one message. */
export const maxLeasesPerMessage = 1_000;

export function workersOf(counts: {
  readonly desired: number;
  readonly max: number;
  readonly connected: number;
}): Workers {
  return { $typeName: "spillway.work.v1.Workers", ...counts };
}

/** @param limit the cumulative number of deliveries allowed since Admit. */
export function credit(limit: number, revision: number, spareLimit?: number): ToDemand {
  return toDemand({
    case: "credit",
    value: {
      $typeName: "spillway.work.v1.Credit",
      limit: BigInt(limit),
      revision: BigInt(revision),
      spareLimit: spareLimit === undefined ? undefined : BigInt(spareLimit),
    },
  });
}
