/** Tenants with endless backlogs share a rate of 10,000 tokens a second, on 64 slots. */
import { expect, test } from "vitest";
import type { Delivery } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";

interface Load {
  readonly tenant: string;
  readonly priority?: number;
  /** @default 3,000, which is what every page really costs. */
  readonly estimate?: number;
  readonly weight?: number;
  /** It has one job at a time, under ever new names: a split of cost 0, and then one page. */
  readonly splits?: true;
}

const realCost = 3_000;

/** @returns the pages that each load has started in five minutes. */
function pagesOf(loads: readonly Load[], demand = { perSecond: 10_000, burst: 30_000 }): number[] {
  const rig = new DemandRig({ rateLimit: { demand }, lease: { durationMs: 1e6 } });
  const worker = rig.open("worker-0");
  worker.hello({ capacity: 64 });
  worker.credit(64);
  const pages = loads.map(() => 0);
  const jobs = new Map<number, { at: number; tenant: string; isSplit: boolean }>();
  const add = (at: number, tenant: string, isSplit: boolean): void => {
    const { priority, estimate = realCost } = loads[at] ?? {};
    jobs.set(rig.add({ tenant, priority, cost: isSplit ? 0 : estimate }), { at, tenant, isSplit });
  };
  for (const [at, { tenant, weight, splits = false }] of loads.entries()) {
    if (weight) rig.changeTenant(tenant, { case: "configure", value: { weight } });
    for (let count = splits ? 1 : 50; count > 0; count--) add(at, tenant, splits);
  }
  const running: { endsAtMs: number; lease: Delivery["lease"] }[] = [];
  const endMs = rig.nowMs + 300_000;
  while (rig.nowMs < endMs) {
    for (const { lease } of worker.deliveries())
      running.push({ endsAtMs: rig.nowMs + 5_000, lease });
    rig.effects.length = 0;
    rig.elapse(50);
    while ((running[0]?.endsAtMs ?? Infinity) <= rig.nowMs) {
      const { lease } = running.shift() ?? {};
      const { at, tenant, isSplit } = jobs.get(Number(lease?.sequence)) ?? expect.unreachable();
      const splits = loads[at]?.splits === true;
      if (!isSplit) pages[at] = (pages[at] ?? 0) + 1;
      add(at, splits && !isSplit ? `${at} ${rig.nowMs}` : tenant, splits && !isSplit);
      const cost = isSplit ? undefined : realCost;
      worker.send({ case: "complete", value: { lease, result: new Uint8Array(1), cost } });
      worker.credit(1);
    }
  }
  return pages;
}

function expectShares(loads: readonly Load[], wanted: readonly number[]): void {
  const pages = pagesOf(loads);
  const sum = pages.reduce((all, it) => all + it);
  const errors = pages.map((it, at) => Math.abs(it / sum / (wanted[at] ?? 0) - 1));
  expect(Math.max(...errors), `The pages are ${pages.join()}`).toBeLessThan(0.12);
}

test.for([750, 12_000])("a tenant that estimates %d gets an equal share", (estimate) => {
  expectShares(
    [{ tenant: "a", estimate }, { tenant: "b" }, { tenant: "c" }],
    [1 / 3, 1 / 3, 1 / 3],
  );
});

test("a weight of 3 gets three shares", () => {
  expectShares([{ tenant: "a", weight: 3 }, { tenant: "b" }], [0.75, 0.25]);
});

test.for([
  [500, 3_000],
  [3_000, 12_000],
])("others keep a tenth of the real cost, with the estimates %d and %d", ([urgent, other]) => {
  const loads = [
    { tenant: "a", priority: 10, estimate: urgent },
    { tenant: "b", estimate: other },
  ];
  const [ofUrgent = 0, ofOthers = 0] = pagesOf(loads);
  // Low estimates make urgent jobs come in bursts, so the tenth of the slots adds to it.
  expect(ofOthers / (ofUrgent + ofOthers)).toBeGreaterThan(0.09);
  expect(ofOthers / (ofUrgent + ofOthers)).toBeLessThan(0.25);
});

test("a tenant's urgent jobs do not take the share of its others", () => {
  expectShares(
    [{ tenant: "a", priority: 10 }, { tenant: "a" }, { tenant: "b" }],
    [0.9, 0.05, 0.05],
  );
});

test("new tenants, whose first job costs nothing, do not starve an importer", () => {
  const customers = Array.from(
    { length: 30 },
    (_, at) => ({ tenant: `${at}`, splits: true }) as const,
  );
  expect(pagesOf([{ tenant: "importer" }, ...customers])[0]).toBeGreaterThan(20);
});

test("refunds of estimates beyond the largest debt create no tokens", () => {
  const [pages = 0] = pagesOf([{ tenant: "a", estimate: 24_000 }], {
    perSecond: 300,
    burst: 18_000,
  });
  expect(pages * realCost).toBeLessThanOrEqual(18_000 + 300 * 300 + realCost);
  expect(pages).toBeGreaterThan(20);
});
