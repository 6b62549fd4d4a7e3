/** Steps, sleeps, and the rules for steps that fail. Each client has its own code for them. */
import { expect } from "vitest";
import type { Ending, FunctionStep, TaskStep } from "./rig/driver.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, type Plan, reject, Subject } from "./rig/scenario.ts";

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

steps.scenario("a step that rejects ends its job with the original error", async (queue) => {
  const id = await queue.add({ steps: [{ step: "pay", reject }, { step: "ship" }] });
  expect(await queue.result(id)).toEqual({ error: { ...reject, retryable: false } });
  expect(ran(queue)).toBe("pay");
});

steps.scenario("a restart runs all steps again", async (queue) => {
  const id = await queue.addEnded({ steps: saga({ reject }) });
  await queue.redriveMany({ ids: [id] }, { restart: true });
  await queue.reaches(id, "dead");
  expect(ran(queue)).toBe("pay ship refund pay ship refund");
});

/** The steps that have run, and the code of the job's error or `done`. */
type Run = readonly [ran: string, end: string];

interface Program extends Plan {
  readonly steps: readonly TaskStep[];
  /** The first run, and that of each redrive. The job has three attempts. */
  readonly runs: readonly Run[];
}

type Faults = Omit<FunctionStep, "step">;

const always = { failures: 1_000 };

/** Pays and ships. It refunds the order if that fails. */
function saga(ship: Faults, refund: Faults = {}): TaskStep[] {
  const undo = [{ step: "refund", ...refund }];
  return [{ step: "pay" }, { try: [{ step: "ship", ...ship }], catch: undo, rethrows: true }];
}

const programs: Readonly<Record<string, Program>> = {
  "each step has all the attempts": {
    steps: [
      { step: "pay", failures: 2 },
      { step: "ship", ...always },
    ],
    runs: [["pay pay pay ship ship ship", "NOT_YET"]],
  },
  "a failure that passes begins no step of a catch": {
    steps: saga({ failures: 2 }),
    runs: [["pay ship ship ship", "done"]],
  },
  "a catch cannot swallow a failure that will be retried": {
    steps: [{ try: [{ step: "pay", failures: 1 }], catch: [] }],
    runs: [["pay pay", "done"]],
  },
  "a refund has attempts of its own": {
    steps: saga(always, { failures: 2 }),
    runs: [["pay ship ship ship refund refund refund", "NOT_YET"]],
  },
  "a rejection is final at once, and stays so in every replay": {
    steps: [{ try: [{ step: "card", reject }], catch: [{ step: "invoice", failures: 1 }] }, sleep],
    runs: [["card invoice invoice", "done"]],
  },
  "a worker's pause is never final": {
    steps: saga({ pauses: 4 }),
    runs: [["pay ship ship ship ship ship", "done"]],
  },
  "a step may lower its attempts, but not raise them": {
    steps: saga({ ...always, maxAttempts: 2 }, { ...always, maxAttempts: 9 }),
    runs: [["pay ship ship refund refund refund", "NOT_YET"]],
  },
  "a step that fails beside others repeats none of them": {
    steps: [{ all: [[{ step: "a", failures: 2 }], [{ step: "b" }, { step: "c" }], [sleep]] }],
    runs: [["a a a b c", "done"]],
  },
  "a step inside a step throws like any function": {
    steps: [
      { step: "outer", steps: [{ try: [{ step: "inner", reject }], catch: [{ step: "other" }] }] },
      { step: "last", steps: [{ step: "refused", reject }] },
    ],
    runs: [
      ["outer inner other last refused", "NO"],
      ["last refused", "NO"],
    ],
  },
  "a result inside a step renews its attempts": {
    steps: [{ step: "outer", steps: ["a", "b"].map((step) => ({ step, failures: 2 })) }],
    runs: [["outer a outer a outer a b outer b outer b", "done"]],
  },
  "a step that always times out fails without running again, so that its catch can undo": {
    needs: ["clock"],
    spec: { lease: { duration: "1s", maxRuntime: "2s" } },
    steps: saga({ hang: true }),
    runs: [["pay ship ship ship refund", "ATTEMPTS_EXHAUSTED"]],
  },
  "a redrive repeats only the step that has ended the job": {
    steps: [
      { try: [{ step: "card", reject }], catch: [{ step: "invoice" }] },
      { step: "ship", failures: 4 },
    ],
    runs: [
      ["card invoice ship ship ship", "NOT_YET"],
      ["ship ship", "done"],
    ],
  },
  "a redrive repeats a step that only a sleep has followed": {
    steps: [{ try: [{ step: "pay", failures: 3 }], catch: [sleep], rethrows: true }],
    runs: [
      ["pay pay pay", "NOT_YET"],
      ["pay", "done"],
    ],
  },
  "a redrive repeats a failed refund, but never ships a refunded order": {
    steps: saga({ failures: 1, maxAttempts: 1 }, { failures: 3 }),
    runs: [
      ["pay ship refund refund refund", "NOT_YET"],
      ["refund", "NOT_YET with --restart"],
      ["", "NOT_YET with --restart"],
    ],
  },
  "a redrive repeats a failed refund whose error was caught, and goes on after it": {
    steps: [
      {
        try: [{ step: "ship", reject }],
        catch: [{ try: [{ step: "refund", failures: 3 }, { step: "mail" }], catch: [] }],
        rethrows: true,
      },
    ],
    runs: [
      ["ship refund refund refund", "NO"],
      ["refund mail", "NO with --restart"],
      ["", "NO with --restart"],
    ],
  },
};

for (const [title, { steps: calls, runs, ...plan }] of Object.entries(programs)) {
  steps.scenario(title, plan, async (queue) => {
    const id = await queue.add({ steps: calls }, { maxAttempts: 3 });
    const seen: Run[] = [];
    for (const _ of runs) {
      const earlier = seen.length === 0 ? 0 : queue.events("step").length;
      if (seen.length > 0 && queue.has("restart")) await queue.restart();
      if (seen.length > 0) await queue.redriveMany({ ids: [id] });
      await queue.until(async () =>
        ["done", "dead"].includes((await queue.lookup(id))?.state ?? ""),
      );
      const names = ran(queue).split(" ").slice(earlier);
      if (calls.some((it) => "all" in it)) names.sort();
      seen.push([names.join(" "), endOf(await queue.result(id))]);
    }
    expect(seen).toEqual(runs);
  });
}

function endOf(ending: Ending): string {
  if (!("error" in ending)) return "system" in ending ? `system ${ending.system}` : "done";
  const { code, message } = ending.error as { code: string; message: string };
  return message.includes("--restart") ? `${code} with --restart` : code;
}
