/** Steps, sleeps, and the rules for steps that fail. Each client has its own code for them. */
import { expect } from "vitest";
import type { TaskStep } from "./rig/driver.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const steps = new Subject("steps", ["steps"]);

const sleep = { sleep: "rest", durationMs: 200 };

/** The steps whose functions have run, in order. */
function ran(queue: Queue): string {
  return queue
    .events("step")
    .map(({ name }) => name)
    .join(" ");
}

steps.scenario("a step runs once, across a sleep and a failure", async (queue) => {
  const id = await queue.add({ steps: [{ step: "pay" }, sleep], failures: 1 });
  expect(await queue.result(id)).toEqual({ result: [{ key: `${id}.0.pay`, attempt: 1 }, null] });
  expect(queue.events("started").at(-1)).toMatchObject({ attempt: 2 });
  expect(ran(queue)).toBe("pay");
});

steps.scenario("a sleep frees its slot, and no bulk redrive cuts it", async (queue) => {
  const id = await queue.add({
    steps: [
      { step: "pay", failures: 1 },
      { ...sleep, durationMs: hourMs },
    ],
  });
  await queue.until(() => ran(queue) === "pay pay");
  await queue.reaches(id, "delayed");
  expect(await queue.redriveMany({ state: "delayed" })).toMatchObject({ changed: 0 });
  await queue.addEnded();
  expect(await queue.counts()).toEqual({ delayed: 1, done: 1 });
});

steps.scenario(
  "a failed step runs again, and a new result restores the attempts",
  async (queue) => {
    const flaky = [
      { step: "pay", failures: 1 },
      { step: "ship", failures: 2 },
    ];
    const id = await queue.add({ steps: flaky }, { maxAttempts: 2 });
    expect(await queue.result(id)).toMatchObject({ result: [{ attempt: 2 }, { attempt: 3 }] });
    expect(ran(queue)).toBe("pay pay ship ship");
  },
);

steps.scenario("a step that rejects ends its job with the original error", async (queue) => {
  const id = await queue.add({ steps: [{ step: "pay", reject }, { step: "ship" }] });
  expect(await queue.result(id)).toEqual({ error: { ...reject, retryable: false } });
  expect(ran(queue)).toBe("pay");
});

steps.scenario("a caught failure is saved, and a fallback that fails is retried", async (queue) => {
  const caught: TaskStep = { step: "pay", failures: 1, isCaught: true };
  const id = await queue.add({ steps: [caught, { step: "invoice", failures: 1 }, sleep] });
  const result = [{ caught: "NOT_YET" }, { attempt: 2 }, null];
  expect(await queue.result(id)).toMatchObject({ result });
  expect(ran(queue)).toBe("pay invoice invoice");
});

steps.scenario(
  "a redrive runs only the step that ended the job, and a restart all",
  async (queue) => {
    const id = await queue.addEnded({
      steps: [
        { step: "pay", reject, isCaught: true },
        { step: "invoice" },
        { step: "ship", reject },
      ],
    });
    for (const restart of [false, true]) {
      if (queue.has("restart")) await queue.restart();
      await queue.redriveMany({ ids: [id] }, { restart });
      await queue.reaches(id, "dead");
    }
    expect(ran(queue)).toBe("pay invoice ship ship pay invoice ship");
  },
);
