import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";

const tenantsOf = (rig: DemandRig) => rig.list().map(({ tenant }) => tenant);
const flood = (count: number) => Array<string>(count).fill("flood");

function die(rig: DemandRig, tenants: readonly string[]): void {
  const worker = rig.worker("worker-0", tenants.length);
  for (const tenant of tenants) {
    rig.add({ tenant });
    worker.reject();
  }
  rig.queue.advance(rig.nowMs);
}

/** The largest number of entries of one tenant, and that of all. */
function countsOf(tenants: readonly string[]): number[] {
  const groups = [...Map.groupBy(tenants, (it) => it).values()];
  return [Math.max(2, ...groups.map(({ length }) => length)), tenants.length];
}

/** The rule, written as a scan. It removes one of the entries, which are in the order of age. */
function evictOne(entries: { tenant: string }[], limit: number): void {
  const counts = entries.map(({ tenant }) => entries.filter((it) => it.tenant === tenant).length);
  const most = Math.max(...counts);
  entries.splice(most > limit / 10 ? counts.indexOf(most) : 0, 1);
}

describe("the tenant that has most loses its oldest, if it has over a tenth of the limit", () => {
  const tenant = fc.oneof(fc.constantFrom("", "a"), fc.nat(60).map(String));
  const rare = fc.nat(200).map(String);
  const runs = fc.oneof(...[tenant, rare].map((it) => fc.array(it, { minLength: 60 })));
  const maxJobs = 20;

  test.for([
    { of: "outcomes", options: { retention: { maxJobs, keys: { maxJobs: 0, maxAgeMs: 1e9 } } } },
    { of: "keys", options: { retention: { maxJobs: 0, keys: { maxJobs, maxAgeMs: 1e9 } } } },
  ])("of $of", async ({ of, options }) => {
    const property = fc.property(runs, (tenants) => {
      const rig = new DemandRig(options);
      const kept: { tenant: string; key: string }[] = [];
      for (const [index, name] of tenants.entries()) {
        const key = String(index);
        rig.cancel(rig.add({ tenant: name || undefined, idempotencyKey: key }));
        rig.elapse(1_000);
        kept.push({ tenant: name, key });
        if (kept.length > maxJobs) evictOne(kept, maxJobs);
      }
      if (of === "outcomes") {
        return void expect(tenantsOf(rig)).toEqual(kept.map((it) => it.tenant || undefined));
      }
      // Another request is a conflict exactly if its key is known. Tenants that have as many tie.
      const known = tenants.filter((name, index) => {
        const options = { tenant: name || undefined, idempotencyKey: String(index) };
        return rig.tryAdd(options, Uint8Array.of(2))?.kind === "refused";
      });
      expect(countsOf(known)).toEqual(countsOf(kept.map((it) => it.tenant)));
    });
    await fc.assert(property, { numRuns: 20 });
  });
});

test("a tenant with large results loses them to the byte limit, not one with many", () => {
  const rig = new DemandRig({ retention: { maxBytes: 250_000 } });
  const worker = rig.worker("worker-0", 9);
  for (const tenant of ["many", "many", "many", "many", ...flood(5)]) {
    rig.add({ tenant });
    worker.complete(worker.lease(), new Uint8Array(tenant === "flood" ? 100_000 : 1));
  }
  rig.queue.advance(rig.nowMs);
  expect(tenantsOf(rig)).toEqual(["many", "many", "many", "many", ...flood(2)]);
});

test("a dead job that is redriven no longer counts for its tenant", () => {
  const rig = new DemandRig({ deadLetter: { maxJobs: 4 } });
  die(rig, ["a", "a", "a", "b"]);
  rig.setPaused(true);
  for (const sequence of [2, 3]) rig.redrive(sequence);
  rig.bulk("cancel", { state: "ready" });
  rig.setPaused(false);
  die(rig, ["b", "c", "d"]);
  expect(rig.list({ state: "dead" }).map(({ tenant }) => tenant)).toEqual(["a", "b", "c", "d"]);
});

test("after a failover, a lack of memory evicts the outcomes of the flood", () => {
  const first = new DemandRig();
  for (const tenant of ["small", ...flood(20)]) {
    first.cancel(first.add({ tenant }, new Uint8Array(0)));
    first.elapse(1);
  }
  const rig = restoreQueue(first, new DemandRig());
  rig.handle({ type: "memory", isShort: true, dropBytes: rig.queue.bytes.ended / 2 });
  expect(tenantsOf(rig)).toContain("small");
  expect(tenantsOf(rig).length).toBeLessThan(12);
});
