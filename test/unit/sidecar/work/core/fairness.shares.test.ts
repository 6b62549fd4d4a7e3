/** Runs a queue and one worker on a fake clock, and measures what each tenant gets. */
import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";

interface Load {
  /** With `isNew`, the prefix of a new tenant for each job. */
  readonly tenant: string;
  readonly isNew?: true;
  readonly runMs: number;
  readonly priority?: number;
  /** So many of its jobs wait at all times. @default 10 */
  readonly backlog?: number;
}

class Workshop {
  readonly rig = new DemandRig({ lease: { durationMs: 1e9, maxRuntimeMs: 1e9 } });
  readonly #worker = this.rig.open("worker");
  readonly #slots: number;
  readonly #waiting = new Map<number, Load>();
  readonly #parked: ReturnType<ReturnType<DemandRig["open"]>["deliveries"]> = [];
  readonly #running: { readonly endMs: number; readonly end: () => void }[] = [];
  #added = 0;

  /** @param ahead the jobs that the worker leases beyond its slots. */
  constructor(slots: number, ahead = 0) {
    this.#slots = slots;
    this.#worker.hello({ capacity: slots });
    this.#worker.credit(slots + ahead);
  }

  /** @returns each load's share of the time of the jobs that have started meanwhile. */
  run(durationMs: number, loads: readonly Load[]): number[] {
    const usedMs = new Map<Load, number>();
    const untilMs = this.rig.nowMs + durationMs;
    while (this.rig.nowMs < untilMs) {
      for (const load of loads) this.#refill(load);
      for (const load of this.#start()) usedMs.set(load, (usedMs.get(load) ?? 0) + load.runMs);
      const next = this.#running.sort((one, other) => one.endMs - other.endMs).shift();
      this.rig.elapse((next?.endMs ?? untilMs) - this.rig.nowMs);
      next?.end();
    }
    const totalMs = [...usedMs.values()].reduce((sum, it) => sum + it);
    return loads.map((load) => (usedMs.get(load) ?? 0) / totalMs);
  }

  #refill(load: Load): void {
    const { tenant, isNew, priority = 4, backlog = 10 } = load;
    const count = [...this.#waiting.values()].filter((it) => it === load).length;
    for (let left = backlog - count; left > 0; left--) {
      const name = isNew ? `${tenant}${String(this.#added++)}` : tenant;
      this.#waiting.set(this.rig.add({ tenant: name, priority }), load);
    }
  }

  #start(): Load[] {
    this.#parked.push(...this.#worker.deliveries());
    this.rig.effects.length = 0;
    return this.#parked.splice(0, this.#slots - this.#running.length).flatMap(({ lease }) => {
      const load = this.#waiting.get(Number(lease?.sequence));
      if (load === undefined) return [];
      this.#waiting.delete(Number(lease?.sequence));
      this.#worker.started(lease);
      const end = (): void => {
        this.#worker.complete(lease);
        this.#worker.credit(1);
      };
      this.#running.push({ endMs: this.rig.nowMs + load.runMs, end });
      return load;
    });
  }
}

const near = (share: number): unknown => expect.closeTo(share, 1);

describe("a tenant gets half of the time beside one whose jobs are 100 times slower", () => {
  test.each([
    { slots: 1, ahead: 0, slowMs: 1_000, rounds: 10 },
    { slots: 8, ahead: 0, slowMs: 1_000, rounds: 2 },
    { slots: 4, ahead: 8, slowMs: 1_000, rounds: 3 },
    { slots: 4, ahead: 8, slowMs: 10, rounds: 3 },
  ])("at $slowMs ms, with $slots slots and $ahead jobs leased ahead", (given) => {
    const { slots, ahead, slowMs, rounds } = given;
    const workshop = new Workshop(slots, ahead);
    const loads = [
      { tenant: "slow", runMs: slowMs },
      { tenant: "quick", runMs: slowMs / 100 },
    ];
    // The first tenant is alone for a moment, and takes all that it can.
    workshop.run(4.5 * slowMs, loads);
    expect(workshop.run(rounds * slowMs, loads)).toEqual([near(0.5), near(0.5)]);
  });
});

test.each([1, 20])("the jobs of several tenants are leased ahead if all take %i ms", (runMs) => {
  const workshop = new Workshop(2, 6);
  const loads = ["a", "b", "c"].map((tenant) => ({ tenant, runMs }));
  workshop.run(20 * runMs, loads);
  expect(workshop.rig.queue.snapshot(workshop.rig.nowMs).counts.running).toBe(8);
});

test("a higher priority wins nine of ten ties, and owes nothing for them later", () => {
  const workshop = new Workshop(1);
  const other = { tenant: "other", runMs: 10 };
  const urgent = { tenant: "a", runMs: 10, priority: 9, backlog: 2 };
  expect(workshop.run(3_000, [urgent, other])).toEqual([near(0.9), near(0.1)]);
  expect(workshop.run(1_000, [{ tenant: "a", runMs: 10 }, other])).toEqual([near(0.5), near(0.5)]);
});

test("a tenant's low priority gets its turn, although another tenant has used less time", () => {
  const [, low] = new Workshop(1).run(3_000, [
    { tenant: "a", runMs: 10, priority: 9 },
    { tenant: "a", runMs: 10 },
    { tenant: "other", runMs: 10 },
  ]);
  expect(low).toBeCloseTo(0.09, 1);
});

test("a tenant that was idle has saved no credit", () => {
  const workshop = new Workshop(1);
  // This job keeps the queue from forgetting the tenant.
  workshop.rig.add({ tenant: "idle", delayMs: 1e6 });
  const busy = { tenant: "busy", runMs: 10 };
  workshop.run(2_000, [busy]);
  expect(workshop.run(500, [busy, { tenant: "idle", runMs: 10 }])).toEqual([near(0.5), near(0.5)]);
});

test("an endless stream of new tenants does not starve an old one", () => {
  const [old] = new Workshop(1).run(3_000, [
    { tenant: "old", runMs: 10 },
    { tenant: "new", isNew: true, runMs: 10, backlog: 4 },
  ]);
  expect(old).toBeGreaterThan(0.1);
});

describe("maxRunning.perTenant as a percentage", () => {
  function flooded(perTenant: `${number}%`) {
    const rig = new DemandRig({ maxRunning: { perTenant } });
    for (let count = 0; count < 20; count++) rig.add({ tenant: "flood" });
    return { rig, snapshot: () => rig.queue.snapshot(rig.nowMs) };
  }

  test("follows the slots of the connected workers, and rounds down", () => {
    const { rig, snapshot } = flooded("80%");
    const first = rig.worker("worker-0", 4);
    expect(snapshot().counts.running).toBe(3);
    rig.worker("worker-1", 4);
    expect(snapshot().counts.running).toBe(6);
    rig.handle({ type: "channelLost", channelId: first.channel, clean: true });
    expect(snapshot().counts.running).toBe(3);
  });

  test("allows at least one job", () => {
    const { rig, snapshot } = flooded("1%");
    rig.worker("worker-0", 4);
    expect(snapshot().counts.running).toBe(1);
  });

  test("shows in status and explain, but hides no job from the autoscaler", () => {
    const { rig, snapshot } = flooded("50%");
    rig.worker("worker-0", 4);
    const limited = { jobs: 18, by: ["maxRunning.perTenant"] };
    expect(snapshot()).toMatchObject({ limited, blockedJobs: 0 });
    expect(rig.queue.explain(20, rig.nowMs)?.reasons).toEqual([
      { code: "MAX_RUNNING", scope: "perTenant", limit: 2, percentage: "50%" },
    ]);
  });
});
