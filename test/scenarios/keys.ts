/** Idempotency keys and unique keys. */
import { expect } from "vitest";
import { hourMs, refusalOf, Subject } from "./rig/scenario.ts";

export const keys = new Subject("keys", ["merged adds"]);

keys.scenario("an idempotency key gives the same id, and the item runs once", async (queue) => {
  const again = () => queue.add({ result: 1 }, { idempotencyKey: "same" });
  const [id, second] = await Promise.all([again(), again()]);
  await queue.result(id);
  expect([second, await again()]).toEqual([id, id]);
  expect(await queue.result(id)).toEqual({ result: 1 });
  expect(queue.events("started")).toHaveLength(1);
});

keys.scenario("an idempotency key with another request is refused", async (queue) => {
  const options = { idempotencyKey: "conflict" };
  await queue.add({ result: 1 }, options);
  expect(await refusalOf(queue.add({ result: 2 }, options))).toBe("IDEMPOTENCY_CONFLICT");
});

keys.scenario(
  "a unique key replaces the request and the delay of a waiting item",
  { needs: ["unique keys"] },
  async (queue) => {
    const id = await queue.add({ result: "old" }, { uniqueKey: "report", delayMs: hourMs });
    expect(await queue.add({ result: "new" }, { uniqueKey: "report" })).toBe(id);
    expect(await queue.result(id)).toEqual({ result: "new" });
    expect(queue.events("started")).toHaveLength(1);
  },
);
