/** Idempotency keys, and the keys of the filter. */
import { expect } from "vitest";
import { hourMs, refusalOf, Subject } from "./rig/scenario.ts";

export const keys = new Subject("keys");

keys.scenario("an idempotency key gives the same id, and the job runs once", async (queue) => {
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
  "an idempotency key is retained from its add, and not from the end of its delay",
  { needs: ["clock"], spec: { retention: { maxAge: "1s", keys: { maxAge: "4s" } } } },
  async (queue) => {
    const add = () => queue.add({}, { kind: "remind", idempotencyKey: "17", delayMs: hourMs });
    const id = await add();
    await queue.cancel(id);
    await queue.wait(3_000);
    expect(await add()).toBe(id);
    await queue.wait(2_500);
    expect(await add()).not.toBe(id);
  },
);
