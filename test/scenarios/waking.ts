/** `wake` ends a snooze, and is safe in every other state. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { forged, hourMs, reject, Subject } from "./rig/scenario.ts";

export const waking = new Subject("waking");

const snoozes = { snoozeMs: hourMs };

/** Waits until the job has begun so often and waits again. Another job shows that it stays so. */
async function expectWaiting(queue: Queue, id: string, starts: number): Promise<void> {
  await queue.until(() => queue.events("started", id).length >= starts);
  await queue.reaches(id, "delayed");
  await queue.addEnded();
  expect(queue.events("started", id)).toHaveLength(starts);
}

waking.scenario("a wake ends one snooze, and counts no attempt", async (queue) => {
  const id = await queue.add(snoozes, { maxAttempts: 1 });
  await expectWaiting(queue, id, 1);
  if (queue.has("restart")) await queue.restart();
  expect(await queue.wake(id)).toBe(true);
  await expectWaiting(queue, id, 2);
});

waking.scenario(
  "a wake of a running job ends the snooze of that attempt only",
  { needs: ["running jobs"] },
  async (queue) => {
    const id = await queue.add({ ...snoozes, hang: true });
    await queue.seen("started", id);
    expect([await queue.wake(id), await queue.wake(id)]).toEqual([true, true]);
    await queue.finish(id);
    await queue.until(() => queue.events("started", id).length === 2);
    await queue.finish(id);
    await expectWaiting(queue, id, 2);
  },
);

waking.scenario("a wake ends neither the delay of an add nor that of a retry", async (queue) => {
  const delayed = await queue.add({}, { delayMs: hourMs });
  const retried = await queue.add({ failures: 1, retryMs: hourMs });
  await expectWaiting(queue, retried, 1);
  expect([await queue.wake(delayed), await queue.wake(retried)]).toEqual([true, true]);
  await expectWaiting(queue, delayed, 0);
  await expectWaiting(queue, retried, 1);
});

waking.scenario(
  "a woken job stays in a sleep that has a name",
  { needs: ["steps"] },
  async (queue) => {
    const id = await queue.add({ steps: [{ sleep: "rest", durationMs: hourMs }, { step: "pay" }] });
    await expectWaiting(queue, id, 1);
    await queue.wake(id);
    await expectWaiting(queue, id, 2);
    expect(queue.events("step")).toEqual([]);
  },
);

waking.scenario("a wake returns false for an ended or unknown job", async (queue) => {
  const [done, dead] = [await queue.addEnded(), await queue.addEnded({ reject })];
  const unknown = forged(await queue.add({}, { delayMs: hourMs }));
  for (const id of [done, dead, unknown, "no-id"]) expect(await queue.wake(id)).toBe(false);
  expect(await queue.counts()).toEqual({ done: 1, dead: 1, delayed: 1 });
});

const yearMs = 366 * 24 * hourMs;

waking.scenario("a snooze may last 366 days, and a longer one is refused", async (queue) => {
  await expectWaiting(queue, await queue.add({ snoozeMs: yearMs }), 1);
  if (queue.has("steps")) await queue.reaches(await queue.add({ snoozeMs: yearMs + 1 }), "dead");
});

waking.scenario("a worker's pause of 366 days is not cut", async (queue) => {
  await queue.add({ pauseTenantMs: yearMs }, { tenant: "acme" });
  const pause = await queue.until(async () => (await queue.tenant("acme").status()).pause);
  const [sinceMs = 0, untilMs = 0] = [pause.since, pause.until].map((it) =>
    Number(new Date(it ?? 0)),
  );
  expect(untilMs - sinceMs).toBeGreaterThan(yearMs - hourMs);
});
