/** Delays, deadlines, and the delays of retries. */
import { expect } from "vitest";
import type { JobState } from "../../sidecar/work/core/job.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const times = new Subject("times");

type Change = readonly [before: JobState, after: JobState];

/** Counts are used because a lookup would load a row, and could cause the change itself. */
async function expectChange(queue: Queue, inMs: number, [before, after]: Change): Promise<void> {
  await queue.wait(inMs - 250);
  expect(Object.keys(await queue.counts())).toEqual([before]);
  await queue.wait(500);
  expect(Object.keys(await queue.counts())).toEqual([after]);
}

for (const add of ["add", "addInSql"] as const) {
  const needs = add === "add" ? (["clock"] as const) : (["clock", "sql"] as const);

  times.scenario(`${add}: a job starts after its delay, or at runAt`, { needs }, async (queue) => {
    const createdEpochMs = queue.nowEpochMs;
    const id = await queue[add]({}, { delayMs: 1_500 });
    await queue[add]({}, { runAt: new Date(createdEpochMs + 1_500) });
    expect(await queue.lookup(id)).toMatchObject({ state: "delayed" });
    await expectChange(queue, 1_500, ["delayed", "done"]);
    expect((await queue.lookup(id))?.createdAt.getTime()).toBeCloseTo(createdEpochMs, -2);
  });

  times.scenario(
    `${add}: the default deadline counts from the end of the delay, and an own one from the add`,
    { needs, spec: { paused: true, queue: { deadline: "1s" } } },
    async (queue) => {
      await queue[add]({}, { delayMs: 1_000 });
      await queue[add]({}, { runAt: new Date(queue.nowEpochMs + 1_000) });
      await queue[add]({}, { delayMs: 500, deadlineMs: 2_000 });
      await expectChange(queue, 2_000, ["ready", "expired"]);
    },
  );
}

times.scenario(
  "a job expires while it runs, waits for a retry, or waits for its ordering key",
  { needs: ["running jobs"] },
  async (queue) => {
    const deadlineMs = 1_500;
    await queue.add({}, { orderingKey: "account", delayMs: hourMs });
    const ids = [
      await queue.add({}, { orderingKey: "account", deadlineMs }),
      await queue.add({ failures: 1, retryMs: hourMs }, { deadlineMs }),
      await queue.add({ hang: true }, { deadlineMs }),
    ];
    await queue.until(async () => (await queue.counts()).expired === 3);
    for (const id of ids) expect(await queue.result(id)).toEqual({ system: "DEADLINE_EXCEEDED" });
  },
);

times.scenario(
  "a redrive gives a job its whole deadline again",
  { needs: ["clock"] },
  async (queue) => {
    await queue.addEnded({ reject }, { deadlineMs: 1_000 });
    await queue.pause();
    await queue.wait(1_100);
    await queue.redriveMany({ all: true });
    await expectChange(queue, 1_000, ["ready", "expired"]);
  },
);

times.scenario("a retry and a sleep last as long as asked", { needs: ["clock"] }, async (queue) => {
  await queue.add({ failures: 1, retryMs: 1_500 });
  await queue.reaches(
    await queue.add({ steps: [{ sleep: "rest", durationMs: 1_500 }] }),
    "delayed",
  );
  await expectChange(queue, 1_500, ["delayed", "done"]);
});

times.scenario(
  "an attempt keeps its lease for longer than the lease's duration, until maxRuntime",
  { needs: ["clock"], spec: { lease: { duration: "1s", maxRuntime: "2s" } } },
  async (queue) => {
    await queue.seen("started", await queue.add({ hang: true }, { maxAttempts: 1 }));
    await expectChange(queue, 2_000, ["running", "dead"]);
  },
);

times.scenario("a job that waits expires at its deadline", async (queue) => {
  await queue.add({}, { orderingKey: "account", delayMs: hourMs });
  const id = await queue.add({}, { orderingKey: "account", deadlineMs: 300 });
  await queue.reaches(id, "expired");
});
