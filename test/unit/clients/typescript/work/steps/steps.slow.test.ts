import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, expectTypeOf, test, vi } from "vitest";
import { RejectError, type WorkContext } from "../../../../../../clients/typescript/index.ts";
import { deliver, type Job, later, start } from "./step-jobs.ts";
import { testApp } from "../test-app.ts";

const minuteMs = 60_000;
const hourMs = 3_600_000;
const dayMs = 86_400_000;

const resultOf = (result: unknown) => ({ state: "done", outcome: { result } });

describe("a step", () => {
  test("runs once, and gives each attempt its result as it is after JSON", async () => {
    const [keys, seen]: [string[], unknown[]] = [[], []];
    const { environment, id } = await start(async ({ step, attempt }) => {
      const made = await step("make", (key) => (keys.push(key), { at: new Date(0), list: [1] }));
      seen.push(structuredClone(made));
      made.list.push(2);
      seen.push(await step("nothing", () => undefined));
      if (attempt === 1) throw later();
    });
    await environment.advance(minuteMs);
    const made = { at: "1970-01-01T00:00:00.000Z", list: [1] };
    expect(seen).toEqual([made, undefined, made, undefined]);
    expect(keys).toEqual([`${id}.0.make`]);
  });

  test("has the type of its result after JSON", async () => {
    type Json = string | null | Json[] | { [key: string]: Json };
    type Row = { at: Date; ids: Set<number>; pair: [Date, undefined]; note?: Date[]; save(): void };
    type Saved = { at: string; ids: never; pair: [string, null]; note?: string[] };
    await start(async ({ step }) => {
      expectTypeOf(await step("a", async () => ({}) as Row)).toEqualTypeOf<Saved>();
      expectTypeOf(await step("b", () => null as Json)).toExtend<Json>();
      expectTypeOf(await step("c", (): unknown => null)).toBeUnknown();
      expectTypeOf(step("d", async () => {})).toEqualTypeOf<Promise<void>>();
    });
  });

  test("may have any name, and each key is its own and survives an HTTP header", async () => {
    const names = [
      "upload Müller.pdf",
      "a",
      "a ",
      "a\r\nb",
      "é".repeat(128),
      "n".repeat(256),
      "\ud83d",
    ];
    const keys: string[] = [];
    const { environment, status } = await start(async ({ step, sleep }) => {
      for (const name of names) await step(name, (key) => keys.push(key));
      await sleep("😴", 1);
    });
    await environment.advance(1);
    expect([(await status())?.state, keys.length]).toEqual(["done", names.length]);
    expect([...new Set(keys)].map((key) => new Headers({ key }).get("key"))).toEqual(keys);
    // The Python client makes the same key.
    const digest = "c50fcdecb40f588759f5f067d3327ee4fd23664b848313f425fdb78f2162c902";
    expect(keys[0]?.split(".").at(-1)).toBe(`sha256-${digest}`);
    for (const key of keys) expect(key).toMatch(/^[ -~]{1,255}$/);
  });

  test("is reported while it runs, and saved with its duration", async () => {
    const begin = Promise.withResolvers<void>();
    const first = Promise.withResolvers<void>();
    const { link, quiet } = await deliver(async ({ step }) => {
      await begin.promise;
      await Promise.all([
        step("a", () => first.promise),
        step("b", () => first.promise.then(() => nextTurn())),
      ]);
    });
    const reported: unknown[] = [];
    link.onCommand = (kind) => kind.case === "heartbeat" && reported.push(kind.value.step);
    begin.resolve();
    await quiet();
    expect(reported).toEqual(["a"]);
    first.resolve();
    await quiet();
    expect(reported).toEqual(["a", "b", ""]);
    const { steps } = JSON.parse(String(link.saves[0]?.checkpoint));
    expect(steps).toEqual([{ name: "a", durationMs: expect.any(Number) }]);
  });

  test("is found by its name, so a release may add and reorder steps", async () => {
    const ran: string[] = [];
    const { environment } = await start(async ({ step, attempt }) => {
      const names = attempt === 1 ? ["a", "b"] : ["new", "b", "a"];
      for (const name of names) expect(await step(name, () => (ran.push(name), name))).toBe(name);
      if (attempt === 1) throw later();
    });
    await environment.advance(minuteMs);
    expect(ran).toEqual(["a", "b", "new"]);
  });

  test("is kept by a redrive, and runs with a new key after a restart", async () => {
    const keys: string[] = [];
    const { environment, jobs, id } = await start(async ({ step }) => {
      await step("pay", (key) => keys.push(key));
      throw new RejectError("NO", "No.");
    });
    for (const restart of [false, true]) {
      expect(await jobs.redriveMany({ ids: [id] }, { restart })).toMatchObject({ changed: 1 });
      await environment.runDue();
    }
    expect(keys).toEqual([`${id}.0.pay`, `${id}.1.pay`]);
  });

  test("restarts the count of failures, but not if only one attempt is allowed", async () => {
    for (const [maxAttempts, state] of [
      [2, "done"],
      [1, "dead"],
    ] as const) {
      const work: Job = async ({ step, attempt }) => {
        await step(`step ${attempt}`, () => 1);
        if (attempt < 6) throw later();
      };
      const { environment, status } = await start(work, {}, maxAttempts);
      await environment.advance(minuteMs);
      expect((await status())?.state).toBe(state);
    }
  });

  test("does not run again when a test crashes its worker after it", async () => {
    const { environment, demand, worker, warnings } = await testApp();
    const ran: string[] = [];
    worker("jobs", async (_request, { step, attempt }) => {
      await step("a", () => ran.push(`a${attempt}`)).catch(() => undefined);
      await step("b", () => ran.push(`b${attempt}`));
    });
    const crash = environment.crashAfterStep("a");
    const misspelt = environment.crashAfterStep("c");
    await demand("jobs").add(null);
    await environment.advance(hourMs);
    expect([ran, warnings]).toEqual([["a1", "b2"], []]);
    expect([crash.hasHappened, misspelt.hasHappened]).toEqual([true, false]);
  });

  test("keeps its job from being replaced by its unique key", async () => {
    const { environment, demand, worker } = await testApp();
    worker("jobs", (_request, job) => job.sleep("wait", hourMs));
    const jobs = demand("jobs");
    const first = await jobs.add(1, { uniqueKey: "report" });
    await environment.runDue();
    expect((await jobs.add(2, { uniqueKey: "report" })).id).not.toBe(first.id);
  });
});

test("a cursor lets a loop go on where its last attempt has stopped", async () => {
  const done: number[] = [];
  const { environment } = await start(async (job) => {
    for (let at = Number(job.cursor ?? 0); at < 4; at = Number(job.cursor)) {
      if (at === 2 && job.attempt === 1) throw later();
      done.push(at);
      await job.save(at + 1);
    }
  });
  await environment.advance(minuteMs);
  expect(done).toEqual([0, 1, 2, 3]);
});

describe("a mistake makes the job dead at once, although the program catches it", () => {
  const one = () => 1;
  test.each<[string, Job, string?]>([
    ["an empty name", ({ step }) => step("", one)],
    ["a long name", ({ sleep }) => sleep("é".repeat(129), 1)],
    ["a name that is used twice", ({ step }) => Promise.all([step("a", one), step("a", one)])],
    ["a bigint as a result", ({ step }) => step("a", () => 1n)],
    ["a function as a cursor", ({ save }) => save(one)],
    ["a sleep in a step", ({ step, sleep }) => step("a", () => sleep("b", 1))],
    ["a snooze in a step", ({ step, snooze }) => step("a", () => snooze(1))],
    ["a snooze of 367 days", ({ snooze }) => snooze(367 * dayMs)],
    ["an invalid date", ({ sleep }) => sleep("a", new Date("soon"))],
    ["a sleep of NaN", ({ sleep }) => sleep("a", NaN)],
    ["a sleep of 367 days", ({ sleep }) => sleep("a", 367 * dayMs)],
    ["no attempts for a step", ({ step }) => step("a", one, { maxAttempts: 0 })],
    ["a large result", ({ step }) => step("a", () => "é".repeat(131_072)), "PAYLOAD_TOO_LARGE"],
  ])("%s", async (_what, work, code = "INVALID_STEP") => {
    const { status, warnings } = await start(async (job) => {
      await Promise.allSettled([work(job)]);
      return "ignored";
    });
    expect(await status()).toMatchObject({ state: "dead", outcome: { error: { code } } });
    expect(warnings).toEqual(["ATTEMPT_FAILED"]);
  });

  test("and a checkpoint that outgrows 256 KiB names its largest steps", async () => {
    const { jobs, id } = await start(async ({ step }) => {
      const sizesKib = { tiny: 1, large: 120, small: 30, middle: 100, last: 5 };
      for (const [name, kib] of Object.entries(sizesKib)) {
        await step(name, () => "x".repeat(kib * 1_024));
      }
    });
    const { message } = await jobs.result(id).then(undefined, (error) => error);
    expect(message.match(/"\w+"/g)).toEqual(['"last"', '"large"', '"middle"', '"small"']);
  });

  test("and it fails a test", async () => {
    const { environment, demand, worker } = await testApp();
    worker("jobs", (_request, job) => job.sleep("a", NaN).catch(one));
    await demand("jobs").add(null);
    await expect(environment.runDue()).rejects.toMatchObject({ code: "INVALID_STEP" });
  });

  test.each([
    ["a name that was saved as another sort", '{"steps":[{"name":"a","untilEpochMs":1}]}'],
    ["a checkpoint that is not JSON", "page 7"],
    ["a checkpoint of another form", '{"steps":[null]}'],
  ])("%s", async (_what, checkpoint) => {
    const { link } = await deliver(({ step }) => step("a", one).catch(one), checkpoint);
    expect(link.settled).toMatchObject([{ case: "reject", value: { code: "INVALID_STEP" } }]);
  });

  test("but a foreign checkpoint does not harm a function that uses none of this", async () => {
    const { link } = await deliver(one, "page 7");
    expect([link.settled, link.saves]).toMatchObject([[{ case: "complete" }], []]);
  });
});

describe("a sleep", () => {
  test("frees the slot, counts no attempt, and keeps the ordering key", async () => {
    const { environment, demand, worker, elapsedMs, warnings } = await testApp();
    const ended: unknown[] = [];
    worker<string>("jobs", async (name, job) => {
      if (name === "sleeper") await job.sleep("wait", hourMs);
      ended.push([name, elapsedMs(), job.attempt]);
    });
    const jobs = demand("jobs");
    await jobs.addMany(["sleeper", "behind"], { orderingKey: "key", maxAttempts: 1 });
    await jobs.add("other");
    await environment.advance(2 * hourMs);
    expect(ended).toEqual([
      ["other", 0, 1],
      ["sleeper", hourMs, 1],
      ["behind", hourMs, 1],
    ]);
    expect(warnings).toEqual([]);
  });

  test("beyond 32 bits has a long delay, and one of 0 ms returns at once", async () => {
    const { link, confirm } = await deliver(async ({ sleep }) => {
      await sleep("none", 0);
      await sleep("long", 60 * dayMs);
    });
    await confirm();
    await confirm();
    const value = { delayMs: 2 ** 32 - 1, longDelayMs: expect.any(BigInt), hasOnlyLooked: false };
    expect(link.settled).toMatchObject([{ case: "sleep", value }]);
  });

  test("keeps its end if the job is woken early, and that attempt has only looked", async () => {
    const steps = [
      { name: "a", result: 1 },
      { name: "b", untilEpochMs: 9e12 },
    ];
    const work: Job = async ({ step, sleep }) => sleep("b", await step("a", () => 2));
    const { link } = await deliver(work, JSON.stringify({ steps }));
    expect(link.saves).toEqual([]);
    expect(link.settled).toMatchObject([{ case: "sleep", value: { hasOnlyLooked: true } }]);
  });

  test("takes a date, and a time in the past is over", async () => {
    const { environment, demand, worker, elapsedMs } = await testApp();
    const ended: number[] = [];
    worker("jobs", async (_request, { sleep, createdAt }) => {
      await sleep("past", new Date(0));
      await sleep("negative", -1);
      await sleep("remaining", minuteMs - elapsedMs());
      await sleep("date", new Date(createdAt.getTime() + hourMs));
      ended.push(elapsedMs());
    });
    await demand("jobs").add(null);
    await environment.advance(2 * hourMs);
    expect(ended).toEqual([hourMs]);
  });

  test("counts although the program has not awaited it, and no rejection is unhandled", async () => {
    const { environment, deliveries } = await start(({ sleep }) => void sleep("wait", hourMs));
    await environment.advance(2 * hourMs);
    expect(deliveries).toEqual([0, hourMs]);
  });

  test("waits for the steps beside it, and the earliest of several counts", async () => {
    const ran: string[] = [];
    const { environment, deliveries, status } = await start(({ sleep, step }) => {
      const slow = (name: string) =>
        step(name, async () => {
          for (let turn = 0; turn < 20; turn++) await nextTurn();
          return ran.push(name);
        });
      const chain = async () => [await slow("first"), await slow("second")];
      return Promise.all([sleep("long", hourMs), sleep("short", minuteMs), chain()]);
    });
    expect(ran).toEqual(["first", "second"]);
    await environment.advance(hourMs);
    expect(deliveries).toEqual([0, minuteMs, hourMs]);
    expect(await status()).toMatchObject(resultOf([null, null, [1, 2]]));
  });

  test("does not hide the failure of a step beside it", async () => {
    const { status } = await start(({ sleep, step }) =>
      Promise.all([sleep("wait", hourMs), step("fail", () => Promise.reject(later()))]),
    );
    expect(await status()).toMatchObject({ state: "delayed", failedAttempts: 1 });
  });
});

describe("a snooze", () => {
  test("polls 700 times with one attempt, and repeats no step", async () => {
    let starts = 0;
    let polls = 0;
    const work: Job = async ({ step, snooze }) => {
      await step("start", () => (starts += 1));
      if ((polls += 1) <= 700) await snooze(10);
    };
    const { environment, status, deliveries } = await start(work, {}, 1);
    await environment.advance(7_000);
    expect([starts, deliveries.at(-1)]).toEqual([1, 7_000]);
    expect(await status()).toMatchObject({ state: "done", attempts: 1 });
  });

  test("saves nothing, and uses its token", async () => {
    const { link } = await deliver(({ snooze }) => snooze(-1));
    const value = { delayMs: 0, hasOnlyLooked: false };
    expect([link.saves, link.settled]).toMatchObject([[], [{ case: "sleep", value }]]);
  });
});

describe("saves", () => {
  test("go one at a time, are shared by concurrent steps, and come before their results", async () => {
    const resolved: string[] = [];
    const third = Promise.withResolvers<number>();
    const { saves, confirm, quiet, link } = await deliver(({ step, save }) => {
      const run = (name: string, value: unknown) =>
        step(name, () => value).then(() => resolved.push(name));
      const last = third.promise.then(() => save({ at: 7 }));
      return Promise.all([run("a", 1), run("b", undefined), run("c", third.promise), last]);
    });
    third.resolve(3);
    await quiet();
    const steps = [{ name: "a", result: 1 }, { name: "b" }];
    expect([saves(), resolved]).toEqual([[{ steps }], []]);
    await confirm();
    expect(saves()[1]).toEqual({ cursor: { at: 7 }, steps: [...steps, { name: "c", result: 3 }] });
    expect([resolved, link.settled]).toEqual([["a", "b"], []]);
    await confirm();
    expect(link.settled).toMatchObject([{ case: "complete" }]);
  });

  test("are awaited by the settlement, and none follows it", async () => {
    let job: WorkContext | undefined;
    const { link, confirm } = await deliver((it) => void (job = it).save(1));
    expect(link.settled).toEqual([]);
    await confirm();
    void job?.save(2);
    await confirm();
    expect([link.settled.length, link.saves.length]).toEqual([1, 1]);
  });

  test("of running steps come before a failure, which waits for no sleep", async () => {
    const slow = Promise.withResolvers<number>();
    const rest = { name: "rest", untilEpochMs: 9e12 };
    const work: Job = ({ step, sleep }) =>
      Promise.all([
        sleep("rest", 1),
        step("slow", () => slow.promise),
        step("fail", () => Promise.reject(later())),
      ]);
    const { link, saves, quiet, confirm } = await deliver(work, JSON.stringify({ steps: [rest] }));
    expect(link.settled).toEqual([]);
    slow.resolve(1);
    await quiet();
    await confirm().then(() => confirm());
    expect(saves()[0]).toEqual({ retried: ["fail"], steps: [rest, { name: "slow", result: 1 }] });
    expect(link.settled).toMatchObject([{ case: "fail" }]);
  });
});

describe("a closing worker repeats nothing", () => {
  /** Each job closes its own worker, once, while it works. */
  async function rollOut(work: (job: WorkContext, note: (what: string) => void) => unknown) {
    const { environment, demand, worker } = await testApp();
    const ran: string[] = [];
    let closed: Promise<void> | undefined;
    const old = worker("jobs", (_request, job) =>
      work(job, (what) => void (ran.push(`old ${what}`), (closed ??= old.close()))),
    );
    const jobs = demand("jobs");
    const { id } = await jobs.add(null, { maxAttempts: 1 });
    await environment.runDue();
    await closed;
    worker("jobs", (_request, job) => work(job, (what) => void ran.push(`new ${what}`)));
    await environment.advance(1_000);
    expect(await jobs.lookup(id)).toMatchObject({ state: "done", attempts: 1 });
    return ran;
  }

  test("because it gives the job back at its next step", async () => {
    const ran = await rollOut(async ({ step }, note) => {
      for (const name of ["a", "b"]) await step(name, () => note(name));
    });
    expect(ran).toEqual(["old a", "new b"]);
  });

  test("because it finishes the steps that run, with the steps inside them", async () => {
    const ran = await rollOut(({ step }, note) => {
      const slow = step("slow", async () => {
        for (let turn = 0; turn < 30; turn++) await nextTurn();
        await step("inner", () => note("inner"));
      });
      return Promise.all([slow, step("a", () => note("a")).then(() => step("b", () => note("b")))]);
    });
    expect(ran).toEqual(["old a", "old inner", "new b"]);
  });

  test("because it gives the job back after its next cursor", async () => {
    const ran = await rollOut(async (job, note) => {
      for (let at = Number(job.cursor ?? 0); at < 2; at++) {
        note(String(at));
        await job.save(at + 1);
      }
    });
    expect(ran).toEqual(["old 0", "new 1"]);
  });
});

test("a snooze beyond 49 days ends at its time", async () => {
  const { demand, worker, environment } = await testApp();
  const started = vi.fn();
  worker("jobs", (_, job) => (started(), job.snooze(60 * dayMs)));
  await demand("jobs").add(1);
  await environment.advance(60 * dayMs - 1);
  expect(started).toHaveBeenCalledTimes(1);
  await environment.advance(1);
  expect(started).toHaveBeenCalledTimes(2);
});
