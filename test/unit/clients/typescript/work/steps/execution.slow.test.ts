import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  InterruptedError,
  type Middleware,
  RejectError,
  RetryableError,
  StepError,
} from "../../../../../../clients/typescript/index.ts";
import { Checkpoints } from "../../../../../../sidecar/work/jobs/checkpoints.ts";
import { deliver, type Job, later, start, turns } from "./step-jobs.ts";
import { testApp } from "../test-app.ts";

const hourMs = 3_600_000;
const fail = () => Promise.reject(later());
const refuse = () => Promise.reject(new RejectError("NO", "No."));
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
    ["a save without room", (it) => it.confirm({ code: "QUEUE_FULL" }), ["fail"]],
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
    await confirm({ code: "QUEUE_FULL" });
    slow.resolve();
    await quiet();
    expect([log, saves()[1].steps.length]).toEqual([[], 2]);
    await confirm();
    expect([log, link.settled]).toMatchObject([["abort"], [{ case: "fail" }]]);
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

describe("a save that finds no room", () => {
  const full = { code: "QUEUE_FULL", retryAfterMs: hourMs };
  const hold = () => Promise.reject(new RetryableError("BUSY", "", { pauseTenantMs: 7 }));
  const pay: Job = ({ step }) => step("pay", () => 1);

  test.each<[string, Job]>([
    ["alone", pay],
    ["inside a step", (job) => job.step("outer", () => pay(job), { maxAttempts: 1 })],
    ["beside a snooze", (job) => Promise.all([pay(job), job.snooze(1)])],
    ["beside a hold", (job) => Promise.all([pay(job), job.step("held", hold)])],
    ["beside a first failure", (job) => Promise.all([pay(job), job.step("bad", fail)])],
  ])("for a step's result fails the attempt, and begins no refund: %s", async (_where, work) => {
    const ran: string[] = [];
    const { confirm, link } = await deliver((job) =>
      Promise.resolve(work(job)).catch(() => job.step("refund", () => ran.push("refund"))),
    );
    await confirm(full);
    const error = { code: "QUEUE_FULL", step: "pay", retryable: true };
    expect([ran, link.saves.length, link.settled]).toMatchObject([
      [],
      1,
      [{ case: "fail", value: { error } }],
    ]);
  });

  test("in every attempt makes the job dead, and a redrive goes on from its steps", async () => {
    const ran: string[] = [];
    const admits = vi.spyOn(Checkpoints.prototype, "admits");
    onTestFinished(() => admits.mockRestore());
    admits.mockImplementation((_job, sizeBytes) => sizeBytes < 1_000);
    const { environment, jobs, id, status } = await start(async ({ step }) => {
      await step("charge", () => ran.push("charge"));
      const ask = step("ask", () => (ran.push("ask"), "x".repeat(1_000)));
      await ask.catch(() => step("refund", () => ran.push("refund")));
    });
    await environment.advance(60_000);
    expect([ran.join(" "), await status()]).toMatchObject([
      "charge ask ask ask",
      { state: "dead", outcome: { error: { code: "QUEUE_FULL" } } },
    ]);
    admits.mockRestore();
    await jobs.redriveMany({ ids: [id] });
    await environment.runDue();
    expect([ran.slice(4), (await status())?.state]).toEqual([["ask"], "done"]);
  });

  test.each<[string, Job]>([
    ["a cursor", ({ save }) => save(1)],
    ["a sleep", ({ sleep }) => sleep("rest", 2 * hourMs)],
    ["a final failure", ({ step }) => step("a", refuse)],
  ])("for %s makes the job wait", async (_what, work) => {
    const { confirm, link } = await deliver(work);
    await confirm(full);
    const delayMs = expect.closeTo(hourMs, -6);
    expect(link.settled).toMatchObject([{ case: "sleep", value: { delayMs } }]);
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

describe("a failure that will be retried", () => {
  test("throws its own error, then one call rejects, and the next never settles", async () => {
    const [original, log] = [later(), [] as unknown[]];
    const { confirm, link, saves } = await deliver(async (job) => {
      const failing = job.step("a", () => Promise.reject(original));
      await failing.catch((it) => log.push(it, job.isLastAttempt));
      await loop(log)(job);
    });
    await confirm();
    expect(log).toEqual([original, false, expect.any(InterruptedError)]);
    expect([saves(), link.settled]).toMatchObject([
      [{ retried: ["a"], steps: [] }],
      [{ case: "fail", value: { delayMs: 1_000, error: { code: "NOT_YET", step: "a" } } }],
    ]);
  });

  test.each<[string, Job]>([
    ["returns", () => "fine"],
    ["rejects the job", refuse],
    ["snoozes", ({ snooze }) => snooze(hourMs)],
    ["saves", ({ save }) => save(1)],
  ])("reaches the middleware and the queue, although the catch %s", async (_what, reaction) => {
    const seen: unknown[] = [];
    const { confirm, link, saves } = await deliver(
      (job) => job.step("a", fail).catch(() => reaction(job)),
      undefined,
      { middleware: (_request, _job, next) => next().catch((it) => seen.push(it.code)) },
    );
    await confirm();
    expect([seen, saves()]).toEqual([["NOT_YET"], [{ retried: ["a"], steps: [] }]]);
    expect(link.settled).toMatchObject([{ case: "fail", value: { error: { code: "NOT_YET" } } }]);
  });

  test("ends the attempt although a middleware calls the function again", async () => {
    const { environment, status } = await start(
      ({ step, attempt }) => step("a", () => attempt > 1 || fail()).finally(() => step("b", Date)),
      { middleware: (_request, _job, next) => next().catch(() => next()) },
    );
    await environment.advance(1_000);
    expect(await status()).toMatchObject({ state: "done", attempts: 2 });
  });

  test("repeats no step of another branch, whenever it comes", async () => {
    for (let delay = 0; delay < 20; delay++) {
      const ran: string[] = [];
      const { environment, status } = await start(({ step, attempt }) => {
        const branch = async () => {
          for (const name of ["b1", "b2", "b3"])
            await step(name, () => step(`in ${name}`, () => (ran.push(name), turns(2))));
        };
        const failing = step("a", () => turns(delay).then(() => attempt > 1 || fail()));
        return Promise.all([failing, branch()]);
      });
      await environment.advance(1_000);
      expect([ran, await status()]).toMatchObject([
        ["b1", "b2", "b3"],
        { state: "done", attempts: 2 },
      ]);
    }
  });

  test("does not hide a hold beside it", async () => {
    const hold = new RetryableError("BUSY", "", { pauseTenantMs: 7 });
    const { link, confirm } = await deliver(({ step }) =>
      Promise.all([step("a", fail), step("b", () => turns(1).then(() => Promise.reject(hold)))]),
    );
    await confirm();
    expect(link.settled).toMatchObject([{ value: { pauseTenantMs: 7, error: { step: "b" } } }]);
  });

  test("gets all attempts, even if errors outside of steps have used them", async () => {
    let runs = 0;
    const { environment, status } = await start(({ step, attempt }) =>
      attempt < 3 ? fail() : step("a", () => ((runs += 1), fail())),
    );
    await environment.advance(10_000);
    expect([runs, (await status())?.state]).toEqual([3, "dead"]);
  });

  test("counts no attempt if the queue has no room for its renewal", async () => {
    const { link, confirm } = await deliver(({ step }) => step("a", fail));
    await confirm({ code: "QUEUE_FULL" });
    expect(link.settled).toMatchObject([{ case: "sleep" }]);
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
});

describe("a final failure", () => {
  test("is the same StepError in every run, also after a redrive", async () => {
    const caught: unknown[] = [];
    let calls = 0;
    const original = new TypeError("€".repeat(100), { cause: { code: "ECONNRESET" } });
    const { environment, jobs } = await start(async (job) => {
      const work = () => ((calls += 1), Promise.reject(original));
      await job.step("card", work, { maxAttempts: 1 }).catch((it) => {
        const isFinal = it instanceof StepError && job.isLastAttempt;
        caught.push([isFinal, it.name, it.code, it.message, it.step, it.cause]);
      });
      await job.sleep("wait", 1);
      await job.step("invoice", refuse);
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
    const work: Job = ({ step }) =>
      step("a", () => Promise.reject(new CardError())).catch((it) => [it.name, it.code]);
    const { status } = await start(work, {}, 1);
    expect((await status())?.outcome).toMatchObject({ result: ["CardError", "11000"] });
  });

  test("is saved as followed before any branch begins a step", async () => {
    const ran: string[] = [];
    const { confirm, saves } = await deliver(async ({ step }) => {
      await step("a", refuse).catch(() => undefined);
      const run = (name: string) => step(name, () => ran.push(name));
      await Promise.all([run("b"), turns(2).then(() => run("c"))]);
    });
    await confirm();
    expect([ran, saves()[1]]).toMatchObject([[], { steps: [{ failure: { isFollowed: true } }] }]);
    await confirm();
    expect(ran).toEqual(["b", "c"]);
  });

  test("is saved as followed by a cursor, whose loop may have undone work", async () => {
    const { confirm, saves } = await deliver(({ step, save }) =>
      step("ship", refuse).catch(() => save("refunded")),
    );
    await confirm();
    await confirm();
    expect(saves().at(-1)).toMatchObject({ steps: [{ failure: { isFollowed: true } }] });
  });

  test("does not stop a call from a callback that its step has left behind", async () => {
    const { status } = await start(async ({ step }) => {
      let left: Promise<number> | undefined;
      const work = () => ((left = turns(2).then(() => step("b", () => 7))), refuse());
      await step("a", work).catch(() => 0);
      return left;
    });
    expect((await status())?.outcome).toMatchObject({ result: 7 });
  });

  test("renews no step that fails beside it, and one redrive repeats them all", async () => {
    const ran: string[] = [];
    let isAway = true;
    const { environment, jobs, status } = await start(({ step }) => {
      const upload = async (name: string, at: number) => {
        await step(name, () => (ran.push(name), turns(9 * at).then(() => isAway && fail())));
        await step(`after ${name}`, () => 1);
      };
      return Promise.all(["a", "b", "c"].map(upload));
    });
    await environment.advance(60_000);
    expect([ran.join(""), (await status())?.state]).toEqual(["abcabcabc", "dead"]);
    isAway = false;
    await jobs.redriveMany({ all: true });
    await environment.runDue();
    expect([ran.length, (await status())?.state]).toEqual([12, "done"]);
  });

  test.each([0, 20])("that a refund overtakes by %i turns is never repeated", async (delay) => {
    const ran: string[] = [];
    const { environment, jobs, status } = await start(async ({ step }) => {
      try {
        const ship = step("ship", () => (ran.push("ship"), turns(delay).then(refuse)));
        await Promise.all([step("reserve", refuse), ship]);
      } finally {
        await step("refund", () => ran.push("refund"));
      }
    });
    await jobs.redriveMany({ all: true });
    await environment.runDue();
    expect([ran, (await status())?.state]).toEqual([["ship", "refund"], "dead"]);
  });

  test.each<[string, Job]>([
    ["a step", ({ step }) => step("courier", () => 1)],
    ["a sleep", ({ sleep }) => sleep("courier", 1)],
    ["a cursor", ({ save }) => save("courier")],
  ])("that was followed and has ended the job lets no release add %s", async (_what, added) => {
    const ran: string[] = [];
    let isReleased = false;
    const { environment, jobs, id, status } = await start(async (job) => {
      await job.step("charge", () => ran.push("charge"));
      if (isReleased) return Promise.resolve(added(job)).then(() => ran.push("ship"));
      return job.step("post", refuse).finally(() => job.step("refund", () => ran.push("refund")));
    });
    isReleased = true;
    await jobs.redriveMany({ ids: [id] });
    await environment.runDue();
    expect([ran, await status()]).toMatchObject([
      ["charge", "refund"],
      { state: "dead", outcome: { error: { code: "NO" } } },
    ]);
    await jobs.redriveMany({ ids: [id] }, { restart: true });
    await environment.advance(1);
    expect([ran.slice(2), (await status())?.state]).toEqual([["charge", "ship"], "done"]);
  });

  test("that was followed ends the job only when the queue has saved that", async () => {
    const failure = { name: "Error", code: "NO", message: "", isFollowed: true };
    const checkpoint = JSON.stringify({ steps: [{ name: "ship", failure }] });
    const { link, confirm, saves } = await deliver(({ step }) => step("ship", Date), checkpoint);
    expect([saves(), link.settled]).toMatchObject([[{ diedOf: "ship" }], []]);
    await confirm({ code: "QUEUE_FULL" });
    expect(link.settled).toMatchObject([{ case: "sleep" }]);
  });

  test.each<[string, (error: Error) => Error]>([
    ["itself", (error) => error],
    ["as a cause", (cause) => new Error("The order has failed.", { cause })],
    ["among others", (error) => new AggregateError([error])],
  ])("makes the job dead if it ends the function %s", async (_how, wrap) => {
    const { status } = await start(({ step }) =>
      step("card", fail, { maxAttempts: 1 }).catch((it) => Promise.reject(wrap(it))),
    );
    expect(await status()).toMatchObject({
      state: "dead",
      outcome: { error: { code: "NOT_YET" } },
    });
  });

  test("does not prevent the retry of another error", async () => {
    const failure = { name: "Error", code: "NO", message: "" };
    const checkpoint = JSON.stringify({ steps: [{ name: "a", failure }] });
    const { link } = await deliver(({ step }) => step("a", () => 1).catch(fail), checkpoint);
    expect(link.settled).toMatchObject([{ case: "fail" }]);
  });

  test("gives the queue the original error, also from a step inside", async () => {
    const original = new RejectError("NO", "No.", { details: [1] });
    const { link, confirm, saves } = await deliver(({ step }) =>
      step("a", () => step("inner", () => Promise.reject(original))),
    );
    await confirm();
    expect([saves(), link.settled]).toMatchObject([
      [{ steps: [{ name: "a" }] }],
      [{ case: "reject", value: { details: "[1]", step: "a" } }],
    ]);
  });

  test.each([
    ["late", "complete"],
    ["never", "reject"],
  ])("that is awaited %s ends no process, and is not lost", async (when, end) => {
    const { link, confirm, quiet } = await deliver(async ({ step }) => {
      const call = step("a", refuse);
      await turns(12);
      if (when === "late") await call.catch(() => undefined);
    });
    await confirm().then(quiet);
    expect(link.settled).toMatchObject([{ case: end }]);
  });

  test("follows a crash in the last attempt, without a run of the step", async () => {
    const { environment, demand, worker } = await testApp();
    environment.crashAfterStep("pay");
    worker("jobs", async (_request, { step }) => {
      await step("pay", () => 1);
      return step("ship", () => "shipped").catch((it) => step("refund", () => it.code));
    });
    const job = await demand("jobs").add(null, { maxAttempts: 1 });
    await environment.advance(60_000);
    expect(await job.result()).toBe("ATTEMPTS_EXHAUSTED");
  });
});
