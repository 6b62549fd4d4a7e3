import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { searchJobs } from "../../../../../sidecar/work/queue/views/job-search.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreAtOnce, encodedRecordsOf } from "../queue-steps.ts";

const options = {
  retry: { maxAttempts: 1 },
  lease: { durationMs: 1_000 },
  deadLetter: { maxJobs: 8, maxAgeMs: 20_000 },
};

/** A queue whose jobs die of a given code, and which remembers when they did. */
class Failing {
  rig = new DemandRig(options);
  #worker = this.rig.worker("worker");
  #incarnation = 7;
  readonly #deaths = new Map<string, { code: string; atMs: number }>();

  /** Runs the next job, or a new one. ATTEMPTS_EXHAUSTED lets its lease run out. */
  kill(code: string, message: string): void {
    if (this.rig.queue.tally().waiting === 0) this.rig.add();
    this.#worker.credit(1);
    this.#worker.started();
    const lease = this.#worker.lease();
    const { id } = this.rig.job(Number(lease.sequence));
    this.rig.elapse(code === "ATTEMPTS_EXHAUSTED" ? 1_000 : 10);
    const error = { code, message, retryable: true };
    this.#worker.send({ case: "fail", value: { lease, error } });
    this.#deaths.set(id, { code: code || "UNKNOWN", atMs: this.rig.nowMs });
  }

  /** Goes on in a new queue with the encoded records, as after a restart or a failover. */
  move(): void {
    const { queue, nowMs } = this.rig;
    const self = { nodeId: "web-0", incarnation: ++this.#incarnation };
    this.rig = new DemandRig(options, { self });
    this.rig.nowMs = nowMs + 500;
    const records = encodedRecordsOf(queue, nowMs);
    restoreAtOnce(this.rig, records, queue.numbers);
    this.#worker = this.rig.worker("worker");
  }

  recount() {
    const jobs = this.rig.list({ state: "dead" });
    const deaths = jobs.flatMap(({ id }) => this.#deaths.get(id) ?? []);
    return [...Map.groupBy(deaths, ({ code }) => code)].map(([code, group]) => {
      return { code, count: group.length, lastAtMs: Math.max(...group.map(({ atMs }) => atMs)) };
    });
  }
}

describe("dead jobs by code", () => {
  test("match a recount, the list and a redrive after any sequence of operations", async () => {
    const code = fc.constantFrom("A", "Error", "", "ATTEMPTS_EXHAUSTED");
    const error = fc.tuple(code, fc.constantFrom("no order 1", "no order 22", "timeout"));
    const action = fc.constantFrom("redrive" as const, "discard" as const);
    const step = fc.oneof(
      { weight: 6, arbitrary: error.map((it) => (queue: Failing) => queue.kill(...it)) },
      fc.tuple(action, code, fc.nat(3)).map(
        ([name, code, limit]) =>
          ({ rig }: Failing) =>
            rig.bulk(name, { code }, { limit }),
      ),
      fc.nat(15_000).map((ms) => (queue: Failing) => queue.rig.elapse(ms)),
      fc.constant((queue: Failing) => queue.move()),
      fc.constant(({ rig }: Failing) =>
        rig.handle({ type: "memory", isShort: false, dropBytes: 1 }),
      ),
      fc.constant(({ rig }: Failing) => rig.redrive(rig.queue.sequences().at(-1) ?? 0)),
    );
    await fc.assert(
      fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), (steps) => {
        const queue = new Failing();
        for (const run of steps) {
          run(queue);
          queue.rig.elapse(0);
          queue.rig.queue.advance(queue.rig.nowMs);
          const groups = queue.rig.queue.deadGroups();
          const wholes = groups.map(({ byMessage: _byMessage, ...whole }) => whole);
          expect(new Set(wholes)).toEqual(new Set(queue.recount()));
          for (const { byMessage, count, lastAtMs } of groups) {
            if (byMessage === undefined) continue;
            expect(byMessage.reduce((sum, it) => sum + it.count, 0)).toBe(count);
            expect(Math.max(...byMessage.map((it) => it.lastAtMs))).toBe(lastAtMs);
          }
          for (const { code, count } of groups.flatMap((it) => [it, ...(it.byMessage ?? [])])) {
            const search = { state: "dead", code, limit: 100 } as const;
            expect(searchJobs(new Map([[0, queue.rig.queue]]), search, 0).jobs).toHaveLength(count);
            expect(queue.rig.bulk("count", { code }).counts.dead).toBe(count);
          }
        }
      }),
      { numRuns: 60 },
    );
  });

  test("are the 100 most frequent codes", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker", 200);
    for (const code of [...Array.from({ length: 150 }, (_, index) => `E${index}`), "E120"]) {
      rig.add();
      worker.send({ case: "reject", value: { lease: worker.lease(), error: { code } } });
    }
    expect(rig.queue.deadGroups()).toHaveLength(100);
    expect(rig.queue.deadGroups()[0]).toMatchObject({ code: "E120", count: 2 });
  });

  test("have the 10 most frequent of 200 messages, and count all others for their code", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker", 300);
    const messageOf = (index: number) => index.toString(2).replace(/./g, (it) => "ab"[+it] ?? "");
    for (const index of [...Array(201).keys(), 200, 200, 150]) {
      rig.add();
      const error = { code: "Error", message: messageOf(index) };
      worker.send({ case: "reject", value: { lease: worker.lease(), error } });
    }
    const [group] = rig.queue.deadGroups();
    expect(group?.count).toBe(204);
    expect(group?.byMessage).toHaveLength(10);
    expect(group?.byMessage?.[0]).toMatchObject({ message: messageOf(150), count: 2 });
  });
});

describe("attempts by worker", () => {
  test("count results, errors and expired leases, but not releases or unstarted work", () => {
    const rig = new DemandRig({ retry: { maxAttempts: 1 }, lease: { durationMs: 1_000 } });
    const worker = rig.worker("worker");
    const run = (end: (sequence: number) => unknown, starts = true): void => {
      const sequence = rig.add();
      worker.credit(1);
      if (starts) worker.started();
      rig.elapse(100);
      end(sequence);
      rig.cancel(sequence);
    };
    run(() => worker.complete());
    run(() => worker.fail());
    run(() => worker.reject());
    run(() => rig.elapse(900));
    run((sequence) => rig.cancel(sequence));
    run(() => worker.release());
    run(() => rig.elapse(900), false);
    expect(rig.queue.workerCounts()).toEqual([
      {
        id: "worker",
        capability: "resize",
        attempts: 5,
        failed: 3,
        runMs: 1_400,
        lastCode: "LEASE_LOST",
      },
    ]);
  });

  test("are limited to 100 rows, and evict a failing worker only after an idle hour", () => {
    const rig = new DemandRig();
    const run = (id: string, end: "complete" | "reject"): void => {
      const worker = rig.worker(id, 1);
      rig.add();
      worker[end]();
      worker.lost(true);
    };
    run("failing", "reject");
    for (let index = 0; index < 120; index++) run(`worker-${index}`, "complete");
    expect(rig.queue.workerCounts()).toHaveLength(100);
    expect(rig.queue.workerCounts()[0]).toMatchObject({ id: "failing", failed: 1 });
    rig.elapse(3_600_000);
    run("new", "complete");
    expect(rig.queue.workerCounts().map(({ id }) => id)).not.toContain("failing");
  });
});
