import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type KeyScope,
  KeysByTenantAndKind,
} from "../../../../../sidecar/work/jobs/scoped-keys.ts";

const steps = fc.array(
  fc.record({
    tenant: fc.constantFrom(undefined, "acme", "globex"),
    kind: fc.constantFrom(undefined, "invoice"),
    key: fc.constantFrom("1", "2"),
    isSet: fc.boolean(),
  }),
  { minLength: 30 },
);

test("the index behaves like one map of tenant, kind and key, and is empty at the end", async () => {
  await fc.assert(
    fc.property(steps, (all) => {
      const index = new KeysByTenantAndKind<KeyScope>((it) => it.tenant);
      const model = new Map<string, (typeof all)[number]>();
      for (const step of all) {
        const { tenant, kind, key, isSet } = step;
        const name = `${tenant} ${kind} ${key}`;
        expect(index.get(step, key)).toBe(model.get(name));
        if (isSet) {
          index.set(step, key, step);
          model.set(name, step);
        } else {
          index.delete(step, key);
          model.delete(name);
        }
        const ofKey = [...model.values()].filter((it) => it.key === key);
        const ofTenant = ofKey.filter((it) => it.tenant === tenant);
        expect(new Set(index.select({}, key))).toEqual(new Set(ofKey));
        expect(new Set(index.select({ tenant: tenant ?? "" }, key))).toEqual(new Set(ofTenant));
      }
      for (const it of model.values()) index.delete(it, it.key);
      expect(index.overheadBytes).toBe(0);
    }),
  );
});
