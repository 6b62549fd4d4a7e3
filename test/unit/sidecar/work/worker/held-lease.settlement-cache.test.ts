import { describe, expect, test } from "vitest";
import { SettlementCache } from "../../../../../sidecar/work/worker/held-lease.ts";

describe("the settlement cache", () => {
  test("holds the latest 1,024 to 2,048 settlements", () => {
    const verbs = new SettlementCache();
    for (let number = 1; number <= 5_000; number += 1) {
      verbs.add(String(number), { name: "complete", state: "done" });
      const oldest = Math.max(1, number - 1_023);
      expect(verbs.get(String(oldest))).toEqual({ name: "complete", state: "done" });
      expect(verbs.has(String(number))).toBe(true);
      expect(verbs.has(String(number - 2_048))).toBe(false);
    }
    expect(verbs.get("1")).toBeUndefined();
  });
});
