import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";

const tenantsOf = (rig: DemandRig) => rig.list().map(({ tenant }) => tenant);
const flood = (count: number) => Array<string>(count).fill("flood");

function die(rig: DemandRig, tenants: readonly (string | undefined)[], sizeBytes = 1): void {
  const worker = rig.worker("worker-0", tenants.length);
  for (const tenant of tenants) {
    rig.add({ tenant }, new Uint8Array(sizeBytes));
    worker.reject();
  }
  rig.queue.advance(rig.nowMs);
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
  ])("of $of", ({ options }) => {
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
      const found = keysIn(rig);
      expect(new Set(found)).toEqual(new Set(kept));
    });
    fc.assert(property, { numRuns: 20 });
  });
});

test("a tenant with large dead jobs loses them to the byte limit, not one with many", () => {
  const rig = new DemandRig({ deadLetter: { maxBytes: 250_000 } });
  die(rig, ["many", "many", "many", "many"]);
  die(rig, flood(5), 100_000);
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

test.for([
  { of: "outcomes", options: {} },
  { of: "keys", options: { retention: { maxJobs: 0 } } },
])("after a failover, a lack of memory evicts the $of of the flood", ({ options }) => {
  const first = new DemandRig(options);
  for (const [index, tenant] of ["small", ...flood(20)].entries()) {
    first.cancel(first.add({ tenant, idempotencyKey: String(index) }, new Uint8Array(0)));
    first.elapse(1);
  }
  const rig = restoreQueue(first, new DemandRig(options));
  rig.handle({ type: "memory", isShort: true, dropBytes: rig.queue.bytes.ended / 2 });
  const hasKeys = "retention" in options;
  const tenants = (hasKeys ? keysIn(rig) : rig.list()).map(({ tenant }) => tenant);
  expect(tenants).toContain("small");
  expect(tenants.length).toBeLessThan(12);
});

/** The tenant and the idempotency key of each job and each retained key. */
function keysIn({ queue }: DemandRig) {
  return queue.sequences().map((sequence) => {
    const record = queue.record(sequence, 0);
    if (record?.case === "key") return { tenant: record.value.tenant ?? "", key: record.value.key };
    const { tenant = "", idempotencyKey: key } = jobIn(record)?.options ?? {};
    return { tenant, key };
  });
}
