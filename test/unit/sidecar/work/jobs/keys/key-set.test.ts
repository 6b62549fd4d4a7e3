import * as fc from "fast-check";
import { expect, test } from "vitest";
import { hashOf } from "../../../../../../runtime/text-hash.ts";
import { KeySet } from "../../../../../../sidecar/work/jobs/keys/key-set.ts";
import { StateRecords } from "../../../../../../sidecar/work/jobs/state-records.ts";
import { rigIdIssuer } from "../../../../../support/demand-rig.ts";

const maxAgeMs = 1_000;
const issuers = ["web-0", "another-pod"].map((it) => rigIdIssuer(it, 7).of("thumbs"));

/** Few first words, so that the clusters of the hash table are long and wrap around its end. */
const crowdedHashOf = (key: number): string =>
  String.fromCharCode(250 + (key % 6), 255, 255, 255) + hashOf(String(key));

const steps = fc.array(
  fc.oneof(
    {
      weight: 4,
      arbitrary: fc.record({ is: fc.constant("add"), key: fc.nat(300), run: fc.nat(70) }),
    },
    fc.record({ is: fc.constant("delete"), key: fc.nat(300) }),
    fc.record({ is: fc.constant("erase"), key: fc.nat(2), run: fc.nat(50) }),
    fc.record({ is: fc.constant("pass"), run: fc.nat(600) }),
    fc.record({ is: fc.constant("failover") }),
  ),
  { maxLength: 30 },
);

function newSet() {
  const records = new StateRecords(rigIdIssuer("web-0", 7), () => {});
  return { records, set: new KeySet("keys", records) };
}

function restored({ records }: ReturnType<typeof newSet>, nowMs: number) {
  const next = newSet();
  for (const sequence of records.sequences()) {
    const record = records.record(sequence, nowMs);
    if (record?.case !== "keyBlock") throw new Error("no block");
    next.set.restore(record.value, nowMs);
  }
  return next;
}

test.for([
  ["real hashes", (key: number) => hashOf(String(key))],
  ["colliding hashes", crowdedHashOf],
] as const)("a set has exactly the keys of a plain map, with %s", async ([, hash]) => {
  const hashes = Array.from({ length: 371 }, (_, key) => hash(key));
  const property = fc.property(steps, (all) => {
    let own = newSet();
    let nowMs = 0;
    const model = new Map<
      number,
      { tenantTag: number; digestTag: number; id: string; addedAtMs: number }
    >();
    const live = (key: number) => {
      const entry = model.get(key);
      return entry && entry.addedAtMs > nowMs - maxAgeMs ? entry : undefined;
    };
    for (const step of all) {
      if (step.is === "failover") own = restored(own, nowMs);
      if (step.is === "pass") own.set.expire(maxAgeMs, (nowMs += step.run));
      if (step.is === "delete") {
        own.set.delete(hashes[step.key] ?? "");
        model.delete(step.key);
      }
      if (step.is === "erase") {
        while (own.set.countOf(step.key) > 0) own.set.deleteOldest(step.key, step.run + 1);
        for (const key of model.keys()) if (key % 3 === step.key) model.delete(key);
      }
      for (
        let key = step.is === "add" ? step.key : 0;
        step.is === "add" && key <= step.key + step.run;
        key++
      ) {
        if (live(key) !== undefined) continue;
        const id = issuers[key % 2]?.write(2 ** (key % 48)) ?? "";
        const entry = { tenantTag: key % 3, digestTag: 2 ** 52 + key, id, addedAtMs: nowMs };
        model.set(key, entry);
        own.set.add(hashes[key] ?? "", entry);
      }
    }
    const found = hashes.map((it) => own.set.find(it, nowMs - maxAgeMs));
    expect(found).toEqual(hashes.map((_, key) => live(key)));
    expect(own.set.largest().count).toBe(Math.max(...[0, 1, 2].map((it) => own.set.countOf(it))));
    own.set.expire(maxAgeMs, nowMs + maxAgeMs);
    expect([own.set.size, own.records.size, own.set.heapBytes + own.set.payloadBytes]).toEqual([
      0, 0, 0,
    ]);
  });
  await fc.assert(property, { numRuns: 20 });
});
