import { describe, expect, test } from "vitest";
import {
  InterruptedError,
  type Middleware,
  RejectError,
  RetryableError,
  StepError,
} from "../../../../../../clients/typescript/index.ts";
import { deliver, type Job, later, start, turns } from "../../../../../support/step-jobs.ts";
import { testApp } from "../../../../../support/test-app.ts";

const hourMs = 3_600_000;
const fail = () => Promise.reject(later());
const never = () => new Promise<never>(() => undefined);

type Delivered = Awaited<ReturnType<typeof deliver>>;

function endLease({ link, delivery, quiet }: Delivered, isWithdrawn: boolean) {
  link.send({ case: "cancellation", value: { delivery, isWithdrawn } });
  return quiet();
}

/** Runs three steps, and catches everything. */
function loop(log: unknown[], name = (at: number) => `step ${at}`): Job {
  return async ({ step }) => {
    for (const at of [1, 2, 3])
      await step(name(at), () => log.push(at)).catch((it) => log.push(it));
    log.push("end");
  };
}

describe("a suspension", () => {
  test.each<[string, (it: Delivered) => unknown, string[]]>([
    ["a closing worker", (it) => (void it.capability.close(), it.confirm()), ["sleep"]],
    ["a save without room", (it) => it.confirm({ code: "QUEUE_FULL" }), ["sleep"]],
    ["a stale save", (it) => it.confirm({ code: "STALE_LEASE" }), ["release"]],
    ["a lost lease", (it) => endLease(it, false), ["release"]],
    ["a lost stream", (it) => (it.link.disconnect(), it.quiet()), []],
  ])("by %s reaches no catch, but the middleware", async (_what, cause, settled) => {
    const [log, seen]: [unknown[], unknown[]] = [[], []];
    const delivered = await deliver(loop(log), undefined, {
      middleware: (_job, job, next) => next().catch((it) => seen.push(it, job.signal.aborted)),
    });
    await cause(delivered);
    expect([log, seen]).toEqual([[1], [expect.any(InterruptedError), true]]);
    expect(delivered.link.settled.map((it) => it.case)).toEqual(settled);
  });

  test("aborts the signal only after the running steps are saved", async () => {
    const slow = Promise.withResolvers<void>();
    const log = [] as string[];
    const { confirm, quiet, link, saves } = await deliver(async ({ step, signal }) => {
      signal.addEventListener("abort", () => log.push("abort"));
      await Promise.all([step("quick", () => 1), step("slow", () => slow.promise)]).finally(() =>
        log.push("finally"),
      );
    });
    await confirm({ code: "QUEUE_FULL", retryAfterMs: hourMs });
    slow.resolve();
    await quiet();
    expect([log, saves()[1].steps.length]).toEqual([[], 2]);
    await confirm();
    expect([log, link.settled]).toMatchObject([
      ["abort"],
      [{ case: "sleep", value: { delayMs: expect.closeTo(hourMs, -6) } }],
    ]);
  });

  test("does not outlast its lease, even beside a step that never ends", async () => {
    const delivered = await deliver(({ step, snooze }) =>
      Promise.all([snooze(1), step("a", never)]),
    );
    expect(delivered.link.credit).toBe(0);
    await endLease(delivered, false);
    expect(delivered.link).toMatchObject({ credit: 1, settled: [{ case: "release" }] });
  });

  test.each(["a step", "a middleware"])(
    "leaves a pool of two whole in %s, 100 times",
    async (where) => {
      let free = 2;
      async function withConnection<Result>(work: () => Promise<Result>) {
        if (free === 0) throw new RejectError("EMPTY_POOL", "No connection is free.");
        free -= 1;
        try {
          return await work();
        } finally {
          await turns(3);
          free += 1;
        }
      }
      const work: Job = async ({ step, sleep }) => {
        for (let round = 0; round < 100; round++) {
          const query =
            where === "a step" && step(`query ${round}`, () => withConnection(() => turns(1)));
          await Promise.all([query, sleep(`sleep ${round}`, 1)]);
        }
      };
      const middleware: Middleware<unknown, unknown> = (_request, _job, next) =>
        withConnection(next);
      const app = await start(work, where === "a step" ? {} : { middleware });
      await app.environment.advance(100);
      expect([free, app.deliveries.length, await app.status()]).toMatchObject([
        2,
        101,
        { state: "done" },
      ]);
    },
  );

  test("rejects a middleware's own call, which cannot undo it", async () => {
    const log: unknown[] = [];
    const { environment, status } = await start(() => log.push("work"), {
      middleware: (_job, job, next) =>
        job
          .sleep("first", 1)
          .catch((it) => log.push(it))
          .then(next),
    });
    expect([log, (await status())?.state]).toEqual([[expect.any(InterruptedError)], "delayed"]);
    await environment.advance(1);
    expect([log.slice(1), (await status())?.state]).toEqual([["work"], "done"]);
  });

  test("lets a step clean up that waits for several calls inside it", async () => {
    const log: unknown[] = [];
    const { confirm } = await deliver(({ step, save }) =>
      step("outer", () => Promise.allSettled([save(1), save(2)]).finally(() => log.push("clean"))),
    );
    await confirm({ code: "QUEUE_FULL" });
    expect(log).toEqual(["clean"]);
  });

  test.each([
    ["sleep", later(), "done"],
    ["sleep", new RejectError("NO", "No."), "dead"],
    ["closing worker", later(), "done"],
  ])("by a %s beside a failure lets %s decide the retry", async (cause, error, state) => {
    const { environment, demand, worker } = await testApp();
    const attempts: number[] = [];
    const work: Job = async ({ step, sleep, attempt }) => {
      const failing = step("a", async () => {
        await turns(30);
        if (attempts.push(attempt) === 1) throw error;
      });
      const other = step("b1", () => void (cause === "sleep" || old.close())).then(() =>
        cause === "sleep" ? sleep("b2", 1) : step("b2", () => undefined),
      );
      await Promise.all([failing, other]).finally(() => turns(30));
    };
    const old = worker("jobs", (_request, job) => work(job));
    const jobs = demand("jobs");
    const { id } = await jobs.add(null);
    await environment.runDue();
    await old.close();
    worker("jobs", (_request, job) => work(job));
    await environment.advance(60_000);
    expect([attempts, (await jobs.lookup(id))?.state]).toEqual([
      state === "done" ? [1, 2] : [1],
      state,
    ]);
  });

  test.each([
    ["final at a new step", ["card", "invoice"]],
    ["forgotten at a snooze", ["card", "card", "card"]],
  ])("leaves a failure that is %s", async (what, expected) => {
    const ran: string[] = [];
    const { environment, status } = await start(async ({ step, sleep, snooze, attempt }) => {
      const card = step("card", () => (ran.push("card"), fail()));
      await Promise.allSettled([card, sleep("wait", 1)]);
      if (what.includes("step")) await step("invoice", () => ran.push("invoice"));
      else if (ran.length === 1) await snooze(100);
      if (attempt === 1) throw later();
    });
    await environment.advance(2_000);
    expect([ran, (await status())?.state]).toEqual([expected, "done"]);
  });

  test("throws once inside a step, whose result is then ignored", async () => {
    const log: unknown[] = [];
    const { confirm, link } = await deliver(({ step, save }) =>
      step("outer", () => save(1).catch((it) => log.push(it))).finally(() => log.push("seen")),
    );
    await confirm({ code: "QUEUE_FULL" });
    expect(log).toEqual([expect.any(InterruptedError)]);
    expect([link.saves.length, link.settled]).toMatchObject([1, [{ case: "sleep" }]]);
  });
});

describe("one call throws, and the next frees the slot, after", () => {
  test.each(["the function", "a step"])("a cancellation, in %s", async (where) => {
    const log: unknown[] = [];
    const delivered = await deliver((job) =>
      where === "a step" ? job.step("outer", () => loop(log)(job)) : loop(log)(job),
    );
    await endLease(delivered, true);
    expect(log).toEqual([1, expect.any(InterruptedError)]);
    expect(delivered.link).toMatchObject({ credit: 1, settled: [{ case: "release" }] });
  });

  test("a mistake", async () => {
    const log: unknown[] = [];
    const { link } = await deliver(loop(log, () => ""));
    expect(log).toEqual([expect.any(InterruptedError)]);
    expect(link).toMatchObject({ credit: 1, settled: [{ case: "reject" }] });
  });
});

describe("a failure that the function goes on from", () => {
  test.each<[string, Job]>([
    ["a step", ({ step }) => step("b", () => 1)],
    ["a sleep", ({ sleep }) => sleep("b", 1)],
    ["a save", ({ save }) => save(1)],
  ])("is saved before %s begins", async (_what, next) => {
    const { saves } = await deliver((job) => job.step("a", fail).catch(() => next(job)));
    const failure = { name: "RetryableError", code: "NOT_YET", message: "Try again." };
    expect(saves()).toEqual([{ steps: [{ name: "a", failure }] }]);
  });

  test("is saved if the function returns, and its middleware goes on", async () => {
    const { saves } = await deliver(({ step }) => step("a", fail).catch(() => 0), undefined, {
      middleware: (_job, job, next) => next().then(job.save),
    });
    expect(saves()).toMatchObject([{ steps: [{ failure: { code: "NOT_YET" } }] }]);
  });

  test("holds back every branch until the queue has it", async () => {
    const ran: string[] = [];
    const { confirm } = await deliver(async ({ step }) => {
      await step("a", fail).catch(() => undefined);
      const run = (name: string) => step(name, () => ran.push(name));
      await Promise.all([run("b"), turns(2).then(() => run("c"))]);
    });
    expect(ran).toEqual([]);
    await confirm();
    expect(ran).toEqual(["b", "c"]);
  });

  test("is the same StepError in every run, also after a redrive", async () => {
    const caught: unknown[] = [];
    let calls = 0;
    const original = new TypeError("€".repeat(100), { cause: { code: "ECONNRESET" } });
    const { environment, jobs } = await start(async ({ step, sleep }) => {
      await step("card", () => ((calls += 1), Promise.reject(original))).catch((it) =>
        caught.push([it instanceof StepError, it.name, it.code, it.message, it.step, it.cause]),
      );
      await sleep("wait", 1);
      throw new RejectError("NO", "No.");
    });
    await environment.advance(1);
    await jobs.redriveMany({ all: true });
    await environment.runDue();
    const fields = [true, "TypeError", "ECONNRESET", "€".repeat(85), "card", undefined];
    expect([calls, caught]).toEqual([1, [fields, fields, fields]]);
  });

  test("has the class and the numeric code of an error without a name", async () => {
    class CardError extends Error {
      code = 11_000;
    }
    const { status } = await start(({ step }) =>
      step("a", () => Promise.reject(new CardError())).catch((it) => [it.name, it.code]),
    );
    expect((await status())?.outcome).toMatchObject({ result: ["CardError", "11000"] });
  });

  test("does not stop a call from a callback that its step has left behind", async () => {
    const { status } = await start(async ({ step }) => {
      let left: Promise<number> | undefined;
      await step("a", () => ((left = turns(2).then(() => step("b", () => 7))), fail())).catch(
        () => 0,
      );
      return left;
    });
    expect((await status())?.outcome).toMatchObject({ result: 7 });
  });

  test("needs only one redrive if others were saved with it", async () => {
    const uploaded: string[] = [];
    let isAway = true;
    const { environment, jobs, status } = await start(({ step }) => {
      const upload = (name: string) => step(name, () => (isAway ? fail() : uploaded.push(name)));
      return Promise.all(["a", "b", "c"].map(upload)).finally(() => step("notify", () => 1));
    });
    for (const state of ["dead", "done"]) {
      isAway = state === "dead";
      await jobs.redriveMany({ all: true });
      await environment.runDue();
      expect((await status())?.state).toBe(state);
    }
    expect(uploaded).toEqual(["a", "b", "c"]);
  });

  test.each<[string, true | undefined, Job]>([
    [
      "a hold in a last attempt",
      true,
      () => Promise.reject(new RetryableError("BUSY", "", { holdKeyMs: 1 })),
    ],
    [
      "an unsaved failure beside it",
      undefined,
      ({ step }) => Promise.any([step("a", fail), step("b", fail)]),
    ],
  ])("does not prevent the retry of %s", async (_what, wasLastAttempt, work) => {
    const failure = { name: "Error", code: "NO", message: "", wasLastAttempt };
    const { link } = await deliver(work, JSON.stringify({ steps: [{ name: "a", failure }] }));
    expect(link.settled).toMatchObject([{ case: "fail" }]);
  });

  test("is neither seen nor saved after an abort", async () => {
    const caught: unknown[] = [];
    const delivered = await deliver(({ step, signal }) =>
      step(
        "a",
        () => new Promise((_resolve, reject) => signal.addEventListener("abort", reject)),
      ).catch((it) => step("b", () => caught.push(it))),
    );
    await endLease(delivered, false);
    expect([caught, delivered.link]).toMatchObject([[], { saves: [], credit: 1 }]);
  });

  test.each<[string, (error: unknown) => unknown]>([
    ["itself", (error) => error],
    ["as a cause", (cause) => new Error("The order has failed.", { cause })],
    ["among others", (error) => new AggregateError([error])],
  ])("is final if it ends the function %s, and a redrive forgets only it", async (_how, wrap) => {
    const ran: string[] = [];
    const { environment, jobs, status } = await start(async ({ step }) => {
      await step("handled", () => (ran.push("handled"), fail())).catch(() => undefined);
      try {
        await step("card", () => (ran.push("card") === 2 ? fail() : undefined));
      } catch (error) {
        throw wrap(error);
      } finally {
        await step("notify", () => ran.push("notify"));
      }
    });
    expect(await status()).toMatchObject({
      state: "dead",
      outcome: { error: { code: "NOT_YET" } },
    });
    await jobs.redriveMany({ all: true });
    await environment.runDue();
    expect([ran, (await status())?.state]).toEqual([["handled", "card", "notify", "card"], "done"]);
  });

  test("stays saved if the worker crashes just before the job is dead", async () => {
    const failure = { name: "Error", code: "NO", message: "", endedRun: 1 };
    const checkpoint = JSON.stringify({ steps: [{ name: "a", failure }] });
    const { link, confirm } = await deliver(({ step }) => step("a", () => 1), checkpoint);
    await confirm();
    expect(link.settled).toMatchObject([{ case: "reject", value: { code: "NO", step: "a" } }]);
  });

  test("leaves a last attempt the last, also across a sleep and a redrive", async () => {
    const ran: string[] = [];
    const { environment, jobs, status } = await start(async ({ step, sleep, isLastAttempt }) => {
      try {
        await step("card", () => (ran.push("card"), fail()));
      } catch (error) {
        if (!isLastAttempt) throw error;
        await step("invoice", () => ran.push("invoice"));
      }
      await sleep("wait", 1);
      await step("parcel", () => (ran.push("parcel") === 5 ? fail() : undefined));
    });
    await environment.advance(10_000);
    expect([ran, (await status())?.state]).toEqual([
      ["card", "card", "card", "invoice", "parcel"],
      "dead",
    ]);
    await jobs.redriveMany({ all: true });
    await environment.runDue();
    expect([ran.slice(5), (await status())?.state]).toEqual([["parcel"], "done"]);
  });
});

test.each([
  ["late", "complete"],
  ["never", "fail"],
])("a failed step that is awaited %s ends no process, and is not lost", async (when, end) => {
  const { link } = await deliver(async ({ step }) => {
    const call = step("a", fail);
    await turns(1);
    if (when === "late") await call.catch(() => undefined);
  });
  expect(link.settled).toMatchObject([{ case: end }]);
});

describe("a failure that ends the function", () => {
  test.each([
    [
      new RejectError("NO", "No.", { details: [1] }),
      { case: "reject", value: { details: "[1]", step: "a" } },
    ],
    [
      new RetryableError("BUSY", "", { holdKeyMs: 7 }),
      { case: "fail", value: { holdKeyMs: 7, error: { step: "a" } } },
    ],
  ])("is the original %s again, for the middleware and the queue", async (original, settlement) => {
    const seen: unknown[] = [];
    const { link } = await deliver(
      ({ step }) => step("a", () => step("inner", () => Promise.reject(original))),
      undefined,
      {
        middleware: (_request, _job, next) =>
          next().catch((it: Error) => (seen.push(it), Promise.reject(it))),
      },
    );
    expect(seen[0]).toBe(original);
    expect([link.saves, link.settled]).toMatchObject([[], [settlement]]);
  });

  test("is retried whenever it comes among the steps of another branch", async () => {
    for (let delay = 0; delay < 20; delay++) {
      const ran: string[] = [];
      const work: Job = ({ step, attempt }) => {
        const branch = async () => {
          for (const name of ["b1", "b2", "b3"])
            await step(name, () => step(`in ${name}`, () => ran.push(name)));
        };
        return Promise.all([
          step("a", () => turns(delay).then(() => attempt > 1 || fail())),
          branch(),
        ]);
      };
      const { environment, status } = await start(work, {
        middleware: (_job, job, next) => next().finally(() => job.step("audit", () => turns(9))),
      });
      await environment.advance(1_000);
      expect([ran, await status()]).toMatchObject([
        ["b1", "b2", "b3"],
        { state: "done", attempts: 2 },
      ]);
    }
  });

  test("lets no call begin that is made in the same turn", async () => {
    const { link } = await deliver(({ step }) => {
      const failed = step("a", fail);
      return Promise.all([failed.catch(() => step("b", () => 1)), failed]);
    });
    expect([link.saves, link.settled]).toMatchObject([[], [{ case: "fail" }]]);
  });

  test.each([
    ["is retried if no branch goes on", ["b1"], "delayed"],
    ["is final if a branch has gone on", ["b1", "b2"], "dead"],
  ])("after allSettled %s", async (_what, names, state) => {
    const { status } = await start(async ({ step }) => {
      const branch = async () => {
        for (const name of names) await step(name, () => turns(2));
      };
      const [first] = await Promise.allSettled([step("a", fail), branch()]);
      if (first.status === "rejected") throw first.reason;
    });
    expect(await status()).toMatchObject({ state, failedAttempts: 1 });
  });
});
