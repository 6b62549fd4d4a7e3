/** How programs and administrators reach each sort of queue. */
import type { BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { jobIn } from "../../../sidecar/work/jobs/state-records.ts";
import type { Bulk, DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import { CheckedPod } from "../replication/checked-pod.ts";
import type { Dependencies, JobWorker } from "../replication/dependencies.ts";
import type { SimDemand } from "../replication/sim-demand.ts";
import { SimPod } from "../replication/sim-pod.ts";
import type { PostgresRun } from "../postgres/scenario.ts";
import { databaseId } from "../postgres/postgres-pod.ts";
import { Violation } from "../work/observed.ts";
import type { BatchCalls } from "./attempt.ts";
import { type Member, requestOf } from "./families.ts";

const timeoutMs = 3_000;

type Respond = (reply?: DemandReply) => void;

export interface JobsQueue extends BatchCalls {
  readonly counts: { readonly faults: number };
  /** It tries until the queue has the parent. */
  add(parent: Member): void;
  /** This call and the next may be lost. */
  bulk(from: JobWorker, bulk: Bulk): void;
  setPaused(from: JobWorker, isPaused: boolean): void;
}

export class ReplicatedQueue implements JobsQueue {
  readonly #dependencies: Dependencies;
  readonly #demand: SimDemand;

  constructor(dependencies: Dependencies, demand: SimDemand) {
    this.#dependencies = dependencies;
    this.#demand = demand;
  }

  get counts(): JobsQueue["counts"] {
    return this.#demand.counts;
  }

  add(parent: Member): void {
    const { random, world } = this.#dependencies;
    const again = world.after(timeoutMs, () => this.add(parent));
    const pods = this.#demand.staying();
    if (pods.length === 0) return;
    const pod = random.pick(pods);
    // Two parents in a row have one key, and different tenants.
    const idempotencyKey = `parent-${parent.number >> 1}`;
    const tenant = parent.number % 2 === 1 ? "acme" : undefined;
    const options = { kind: parent.fate, tenant, idempotencyKey };
    const caller = { withoutOutcome: true };
    const input = { type: "add", request: requestOf(parent), options, caller } as const;
    pod.run(() => pod.call(input, ({ kind }) => kind === "added" && again()));
  }

  batch(from: JobWorker, batch: BatchCall, respond: Respond): void {
    const input = { type: "batch", batch, contractTag: 0 } as const;
    callPrimary(this.#dependencies, from, input, respond);
  }

  bulk(from: JobWorker, bulk: Bulk): void {
    callPrimary(this.#dependencies, from, { type: "bulk", bulk });
  }

  setPaused(from: JobWorker, isPaused: boolean): void {
    callPrimary(this.#dependencies, from, {
      type: "admin",
      request: { case: "setPaused", value: isPaused },
    });
  }
}

export class PostgresQueue implements JobsQueue {
  readonly #run: PostgresRun;

  constructor(run: PostgresRun) {
    this.#run = run;
  }

  get counts(): JobsQueue["counts"] {
    return this.#run.counts;
  }

  add(parent: Member): void {
    const row = { request: requestOf(parent), priority: 4, key: "", kind: parent.fate };
    this.#run.dependencies.database.insert(row).commit();
  }

  batch(from: JobWorker, call: BatchCall, respond: Respond): void {
    const { network, database, world } = this.#run.dependencies;
    const once = withTimeout(from, respond);
    world.after(network.delayMs(), () => {
      if (network.isCut(from.id, databaseId)) return;
      const batch = database.batch(call);
      world.after(network.delayMs(), () => once({ kind: "batch", batch }));
    });
  }

  /** The primary pins the rows that the filter finds, and its queue tests them again. */
  bulk(_: JobWorker, bulk: Bulk): void {
    const { database } = this.#run.dependencies;
    const { action, filter } = bulk;
    if (action === "cancel" && filter.batch !== undefined) database.cancelBatch(filter.batch);
    for (const { rowId, jobId: id } of database.find(filter, action === "cancel")) {
      const input = {
        type: "bulk",
        bulk: { action, filter: { ...filter, ids: [id] } },
      } as const;
      for (const pod of this.#run.alive) pod.run(() => pod.pin(rowId, () => input));
    }
  }

  setPaused(from: JobWorker, isPaused: boolean): void {
    callPrimary(this.#run.dependencies, from, {
      type: "admin",
      request: { case: "setPaused", value: isPaused },
    });
  }
}

/** Calls the pod that the worker takes for the primary, which may have been deposed. */
function callPrimary(
  dependencies: Dependencies,
  from: JobWorker,
  input: CallInput,
  respond?: Respond,
): void {
  const { network } = dependencies;
  const once = respond && withTimeout(from, respond);
  if (from.primaryId === undefined) return;
  network.send(from, from.primaryId, (pod) => {
    if (!(pod instanceof CheckedPod)) return;
    pod.call(input, (reply) => {
      const hasAdded = input.type === "batch" && input.batch.page && reply.kind === "batch";
      if (hasAdded && pod instanceof SimPod) checkShares(pod, dependencies);
      if (once !== undefined) network.send(pod, from.id, () => once(reply));
    });
  });
}

function withTimeout({ world }: JobWorker, respond: Respond): Respond {
  let hasEnded = false;
  const once: Respond = (reply) => {
    if (hasEnded) return;
    hasEnded = true;
    cancel();
    respond(reply);
  };
  const cancel = world.after(timeoutMs, once);
  return once;
}

/** A redrive needs no room, so only the jobs in their first run count. */
function checkShares({ engine }: SimPod, { options }: Dependencies): void {
  const { maxJobs } = options.queue;
  if (maxJobs > 100) return;
  const { jobs = [] } = engine.queue?.list({}, { limit: Infinity, after: 0 }, 0) ?? {};
  const open = jobs
    .filter(({ batch, outcome }) => batch !== undefined && outcome === undefined)
    .filter(({ sequence }) => jobIn(engine.queue?.record(sequence, 0))?.run === 1);
  for (const [level, { length }] of Map.groupBy(open, ({ batch }) => Number(batch?.[0]))) {
    if (length > Math.max(1, maxJobs / 2 ** level))
      throw new Violation("shares", `level ${level} has ${length} of ${maxJobs} jobs`);
  }
}
