import { inspect } from "node:util";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  AddManyError,
  Demand,
  type DemandSettingsOptions,
  JobError,
  WorkerError,
} from "../../../../../clients/typescript/index.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { type FakeDemandEndpoint, FakeHost } from "./fake-work-backend.ts";

const tick = () => new Promise(setImmediate);
const result = { case: "result", value: Buffer.from("7") } as const;
const full = { code: "QUEUE_FULL", message: "The queue is full.", retryAfterMs: 500 };

function open(settings?: DemandSettingsOptions, host = new FakeHost()) {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance"],
  });
  onTestFinished(() => void vi.useRealTimers());
  const demand = host.run(() => new Demand("mail", settings));
  demand.announce();
  const link = host.demandEndpoints[0] as FakeDemandEndpoint;
  const reconnect = async () => {
    // Without jitter there is no backoff.
    const random = vi.spyOn(Math, "random").mockReturnValue(0);
    link.disconnect();
    while (link.streams < 2) await tick();
    random.mockRestore();
    await tick();
  };
  const refuse = (number: number, refusal: { code: string; message?: string } = full) =>
    link.send({ case: "refused", value: { number: BigInt(number), refusal } });
  return { host, demand, link, reconnect, refuse };
}

describe("add", () => {
  test("connects at the first use, and resolves only when the queue has the job", async () => {
    const host = new FakeHost();
    const demand = host.run(() => new Demand("mail"));
    expect(host.demandEndpoints).toEqual([]);
    const onAdded = vi.fn();
    void demand.add({}).then(onAdded);
    const link = host.demandEndpoints[0] as FakeDemandEndpoint;
    link.autoAccept = false;
    await tick();
    expect(onAdded).not.toHaveBeenCalled();
    link.accept(1n);
    await tick();
    expect(JSON.stringify(onAdded.mock.calls)).toBe('[[{"id":"id-1"}]]');
  });

  test("rejects with the code of the refusal", async () => {
    const { demand, link, refuse } = open();
    link.autoAccept = false;
    const error = demand.add({}).catch((it: unknown) => it);
    await tick();
    refuse(1);
    expect(await error).toBeInstanceOf(JobError);
    expect(await error).toMatchObject({ ...full, mayBeAdded: false });
  });

  test.each([
    { code: "QUEUE_AWAY", isRepeat: false, mayBeAdded: true },
    { code: "DRAINING", isRepeat: false, mayBeAdded: false },
    { code: "CONTRACT_MISMATCH", isRepeat: true, mayBeAdded: true },
    { code: "QUEUE_FULL", isRepeat: true, mayBeAdded: false },
  ])("says whether a refused job may exist: %o", async ({ code, isRepeat, mayBeAdded }) => {
    const { demand, link, refuse, reconnect } = open();
    link.autoAccept = false;
    const error = demand.add({}).catch((it: unknown) => it);
    await tick();
    if (isRepeat) await reconnect();
    refuse(1, { code });
    expect(await error).toMatchObject({ code, mayBeAdded });
  });

  test("is not limited by the default size of a queue, which only the manifest sets", async () => {
    const { demand } = open();
    const jobs = await Promise.all(Array.from({ length: 10_001 }, (_, at) => demand.add(at)));
    expect(jobs.at(-1)?.id).toBe("id-10001");
  });

  test.each([{ delay: 5 }, { uniqueKey: 5 }, { deadlineMs: "5s" }])(
    "refuses a wrong option by its name: %o",
    async (option) => {
      const { demand } = open();
      await expect(demand.add({}, option as never)).rejects.toThrow(Object.keys(option)[0]);
      expect(() => demand.addWorkItem({}, option as never)).toThrow(Object.keys(option)[0]);
    },
  );

  test("leaves nothing behind in the program or in the sidecar", async () => {
    const { demand, link, reconnect } = open();
    const add = async (request = {}) => [request, await demand.add(request)] as object[];
    const dropped = (await add()).map((it) => new WeakRef(it));
    await demand.addWorkItem({}).id;
    await reconnect();
    collectGarbage();
    expect(dropped.map((it) => it.deref())).toEqual([undefined, undefined]);
    expect(link.adds).toMatchObject([{ withoutOutcome: true }, { withoutOutcome: true }]);
    expect(link.watched).toEqual([]);
  });
});

describe("an outcome", () => {
  test("that is wanted from the start costs no command besides the add", async () => {
    const { demand, link } = open();
    const all = Promise.all([demand.addAndWait({}), { ...demand.addWorkItem({}) }.outcome]);
    await tick();
    for (const id of ["id-1", "id-2"]) link.sendOutcome(id, result);
    expect(await all).toMatchObject([7, { result: 7 }]);
    expect(link.watched).toEqual([]);
  });

  test("can be requested later, also while the add is pending, and after a reconnect", async () => {
    const { demand, link, reconnect } = open();
    const job = await demand.add({});
    const accepted = demand.addWorkItem({});
    await accepted.id;
    link.autoAccept = false;
    const pending = demand.addWorkItem({});
    await tick();
    const all = Promise.all([job.result(), accepted.outcome, pending.outcome]);
    link.accept(3n);
    await tick();
    expect(link.watched.splice(0)).toEqual(["id-1", "id-2", "id-3"]);
    await reconnect();
    expect(link.watched).toHaveLength(3);
    for (const id of link.watched) link.sendOutcome(id, result);
    expect(await all).toMatchObject([7, { result: 7 }, { result: 7 }]);
  });

  test("that does not come says whether addAndWait has added the job", async () => {
    const { demand, link, refuse } = open();
    link.autoAccept = false;
    const errors = Promise.all([1, 2].map((it) => demand.addAndWait(it).catch((error) => error)));
    await tick();
    link.accept(1n);
    refuse(2);
    await Promise.all([demand.close(), vi.advanceTimersByTimeAsync(25_000)]);
    expect(await errors).toMatchObject([
      { code: "DEMAND_CLOSED", mayBeAdded: true },
      { ...full, mayBeAdded: false },
    ]);
  });

  test("that addAndWait gives up cancels only a job that the queue had not accepted", async () => {
    const { demand, link } = open();
    link.autoAccept = false;
    const waiting = new AbortController();
    const waits = [1, 2].map((it) => demand.addAndWait(it, { signal: waiting.signal }));
    await tick();
    link.accept(1n);
    waiting.abort();
    await Promise.allSettled(waits);
    link.accept(2n);
    await tick();
    expect(link.cancelled).toEqual(["id-2"]);
  });

  test("is thrown if it is no result", async () => {
    const { demand, link } = open();
    const errors = Promise.all(["a", "b"].map((id) => demand.result(id).catch((it) => it)));
    await tick();
    const error = { code: "NO", message: "no", retryable: false, details: "[1]" };
    link.sendOutcome("a", { case: "error", value: error });
    link.sendOutcome("b", { case: "system", value: { code: "CANCELLED" } });
    const [ofWorker, ofQueue] = await errors;
    expect([ofWorker instanceof WorkerError, ofQueue instanceof WorkerError]).toEqual([
      true,
      false,
    ]);
    expect(await errors).toMatchObject([{ ...error, details: [1] }, { code: "CANCELLED" }]);
  });

  test("has one watch, which ends with its last wait and can begin again", async () => {
    const { demand, link } = open();
    const first = new AbortController();
    const last = new AbortController();
    const waits = Promise.allSettled(
      [first, last].map(({ signal }) => demand.result("t", { signal })),
    );
    await tick();
    first.abort("enough");
    await tick();
    expect([link.watched, link.unwatched]).toEqual([["t"], []]);
    last.abort("enough");
    const again = demand.result("t");
    await tick();
    expect(link.unwatched).toEqual(["t"]);
    link.sendOutcome("t", result);
    expect([await again, ...(await waits)]).toMatchObject([
      7,
      { reason: "enough" },
      { reason: "enough" },
    ]);
  });

  test("that addAndWait gives up leaves nothing behind, even if the add was pending", async () => {
    const { demand, link, reconnect } = open();
    link.autoAccept = false;
    const giveUp = async (waiting = new AbortController()) => {
      const { signal } = waiting;
      const waits = ["a", "b"].map((key) => demand.addAndWait(1, { signal, idempotencyKey: key }));
      await tick();
      link.accept(1n);
      waiting.abort();
      await Promise.allSettled(waits);
      return new WeakRef(signal);
    };
    const signal = await giveUp();
    link.accept(2n);
    await tick();
    await reconnect();
    collectGarbage();
    expect(signal.deref()).toBeUndefined();
    expect([link.watched, link.unwatched]).toEqual([[], ["id-1", "id-2"]]);
  });

  test("that addAndWait gives up still reaches the handler", async () => {
    const { demand, link } = open();
    const handler = vi.fn();
    const waiting = new AbortController();
    const wait = demand.handler(handler).addAndWait(1, { signal: waiting.signal });
    await tick();
    waiting.abort("enough");
    await expect(wait).rejects.toBe("enough");
    link.sendOutcome("id-1", result);
    await tick();
    expect(handler).toHaveBeenCalledOnce();
  });

  test("is no longer watched when its Demand closes, though another keeps the stream", async () => {
    const { host, link } = open();
    const other = host.run(() => new Demand("mail"));
    link.autoAccept = false;
    const waits = Promise.allSettled([other.addAndWait(1), other.result("t")]);
    await tick();
    await Promise.all([waits, other.close(), vi.advanceTimersByTimeAsync(25_000)]);
    link.accept(1n);
    await tick();
    expect(link.unwatched).toEqual(["t", "id-1"]);
  });

  test("is not held up by adds that wait for a full queue", async () => {
    const { demand, link } = open();
    link.autoAccept = false;
    for (let count = 0; count < 2_000; count++) void demand.add(count);
    await tick();
    void demand.result("t");
    await tick();
    expect(link.watched).toEqual(["t"]);
  });

  test.each(["x".repeat(513), "\ud800", undefined])("of a visitor's id %#", async (id) => {
    const { demand, link } = open();
    const unknown = { code: "UNKNOWN_JOB" };
    await expect(demand.result(id as string)).rejects.toMatchObject(unknown);
    await expect(demand.cancel(id as string)).rejects.toMatchObject(unknown);
    expect([link.watched, link.calls]).toEqual([[], []]);
  });

  test("reaches the handler without its ticket", async () => {
    const { demand, link } = open();
    const handler = vi.fn();
    demand.handler(handler).addWorkItem({ to: "ann" });
    await tick();
    link.sendOutcome("id-1", result);
    await tick();
    expect(handler.mock.calls).toMatchObject([[{ to: "ann" }, { result: 7 }, {}]]);
  });
});

describe.each([
  { windowCommands: 10, windowBytes: 1_000 },
  { windowCommands: 1_000, windowBytes: 9 },
])("the window %o", (window) => {
  async function flooded() {
    const opened = open();
    Object.assign(opened.link, { window, autoAccept: false });
    for (const tenant of "aaaaaaaaaab") void opened.demand.add(0, { tenant });
    await tick();
    return { ...opened, sent: () => opened.link.adds.splice(0).map((it) => Number(it.number)) };
  }

  test("has space for another tenant while a flood waits, which keeps its order", async () => {
    const { link, sent } = await flooded();
    expect(sent()).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 11]);
    for (const number of [11n, 1n, 2n]) link.accept(number);
    await tick();
    expect(sent()).toEqual([9, 10]);
  });

  test("takes all repeats first after a reconnect", async () => {
    const { link, sent, reconnect } = await flooded();
    const [, ...pending] = sent();
    link.accept(1n);
    await reconnect();
    expect(sent()).toEqual(pending);
  });
});

describe("addMany", () => {
  async function* numbers(read: number[], count = Infinity) {
    for (let number = 0; number < count; number++) yield (read.push(number), number);
  }

  test("adds an async iterable in order, with the options of each job", async () => {
    const { demand, link } = open();
    const jobs = await demand.addMany(numbers([], 2_500), (_, at) => ({ uniqueKey: `k${at}` }));
    expect(jobs.map(({ id }) => id)).toEqual(link.adds.map(({ number }) => `id-${number}`));
    expect(link.adds.map((it) => it.options?.uniqueKey)).toEqual(jobs.map((_, at) => `k${at}`));
  });

  test.each([
    { sizeBytes: 1, ahead: 1_000 },
    { sizeBytes: 1_048_576, ahead: 8 },
  ])("reads only one window ahead of the queue: %o", async ({ sizeBytes, ahead }) => {
    const { demand, link } = open();
    link.autoAccept = false;
    let readCount = 0;
    const endless = { next: () => ({ value: (readCount++, "x".repeat(sizeBytes)) }) };
    void demand.addMany({ [Symbol.iterator]: () => endless });
    // It sends a part of the window in each turn of the event loop.
    for (let turn = 0; turn < 10; turn += 1) await tick();
    expect(readCount).toBe(ahead);
    link.accept(1n);
    await tick();
    expect(readCount).toBe(ahead + 1);
  });

  test("stops at a refusal, and says of each request what became of it", async () => {
    const { demand, link, refuse } = open();
    link.autoAccept = false;
    const read: number[] = [];
    const failure = demand.addMany(numbers(read)).catch((it: AddManyError) => it);
    await tick();
    refuse(2);
    refuse(3, { code: "QUEUE_AWAY" });
    link.autoAccept = true;
    for (const { number } of link.adds) if (number !== 2n && number !== 3n) link.accept(number);
    const error = (await failure) as AddManyError;
    expect(error).toMatchObject({ code: "QUEUE_FULL", readCount: read.length, mayBeAdded: true });
    expect(error.refused).toMatchObject([{ index: 1, request: 1, error: full }]);
    expect(error.unknown).toMatchObject([{ index: 2, request: 2 }]);
    expect(error.added.map(({ index, job }) => [index, job.id])).toEqual(
      read.filter((it) => it !== 1 && it !== 2).map((it) => [it, `id-${it + 1}`]),
    );
  });

  test("sends nothing after a refusal that came while it read", async () => {
    const { demand, link, refuse } = open();
    link.autoAccept = false;
    async function* slow() {
      yield* ["a", "b"];
      await tick();
      link.accept(1n);
      refuse(2);
      await tick();
      yield "c";
    }
    const error = await demand.addMany(slow()).catch((it: unknown) => it);
    const refused = [{ error: full }, { request: "c", error: { code: "NOT_SENT" } }];
    expect(error).toMatchObject({ added: [{ index: 0 }], refused, mayBeAdded: true });
    expect(link.adds).toHaveLength(2);
  });

  test("may finish during a close, which refuses a later call", async () => {
    const { demand } = open();
    const added = demand.addMany(numbers([], 2_500));
    const closed = demand.close();
    await expect(demand.addMany([1])).rejects.toMatchObject({ code: "DEMAND_CLOSED" });
    expect(await added).toHaveLength(2_500);
    await closed;
  });

  test("says what it has added when the iterable throws, and shows no request in a log", async () => {
    const { demand } = open();
    const cause = new Error("the database is gone");
    function* rows() {
      yield "secret";
      throw cause;
    }
    const error = await demand.addMany(rows()).catch((it: unknown) => it);
    expect(error).toBeInstanceOf(AddManyError);
    expect(error).toMatchObject({ code: "ITERATION_FAILED", cause, added: [{ index: 0 }] });
    const refused = await demand.addMany([{ secret: 1n }]).catch((it: unknown) => it);
    expect(refused).toMatchObject({ code: "INVALID_PAYLOAD", refused: [{ index: 0 }] });
    expect(inspect(refused, { depth: 9 })).not.toContain("secret");
  });

  test("refuses a string, and one key for all jobs", async () => {
    const { demand } = open();
    const invalid = { code: "INVALID_OPTION" };
    await expect(demand.addMany("abc")).rejects.toMatchObject(invalid);
    await expect(demand.addMany([1, 2], { uniqueKey: "k" })).rejects.toMatchObject(invalid);
  });
});

test("refusals that nobody reads are one warning for each code in a while, with a count", async () => {
  const { host, demand, link, refuse } = open();
  link.autoAccept = false;
  const counts = () =>
    host.warnings.splice(0).map(({ message }) => /\d+(?= job)/.exec(message)?.[0]);
  for (let count = 0; count < 8; count++) demand.addWorkItem(count);
  void demand.addWorkItem("read").outcome;
  await tick();
  for (const number of [1, 2, 3, 4, 9]) refuse(number);
  refuse(5, { code: "DRAINING" });
  await tick();
  expect(counts()).toEqual(["1", "1"]);
  vi.advanceTimersByTime(10_000);
  expect(counts()).toEqual(["3"]);
  for (const number of [6, 7, 8]) refuse(number);
  await demand.close();
  expect(counts()).toEqual(["3"]);
});

test("settings in the code warn with a sidecar, and only there", () => {
  const embedded = new FakeHost("embedded");
  open({ retry: { maxAttempts: 1 } }, embedded);
  expect([embedded.warnings, open().host.warnings]).toEqual([[], []]);
  expect(open({ retry: { maxAttempts: 1 } }).host.warnings).toMatchObject([
    { code: "OPTION_IGNORED", message: expect.stringContaining("retry") },
  ]);
});

describe("close", () => {
  test("with a sidecar waits for a pending add and a wanted outcome, and for nothing else", async () => {
    const { demand, link } = open();
    await demand.add("tomorrow");
    const wanted = demand.addAndWait("now");
    await tick();
    link.autoAccept = false;
    const pending = demand.add("pending");
    const closed = demand.close();
    link.sendOutcome("id-2", result);
    await tick();
    expect(link.closed).toBe(false);
    link.accept(3n);
    await closed;
    expect([await wanted, (await pending).id]).toEqual([7, "id-3"]);
  });

  test("without a sidecar waits for every job, because the queue ends with it", async () => {
    const { demand, link } = open({}, new FakeHost("embedded"));
    await demand.add({});
    const closed = demand.close();
    await tick();
    expect(link.closed).toBe(false);
    link.sendOutcome("id-1", result);
    await closed;
  });

  test("leaves the stream, and its whole window, to other objects of the Demand", async () => {
    const { host, demand, link } = open();
    const other = host.run(() => new Demand("mail"));
    Object.assign(link, { window: { windowCommands: 1, windowBytes: 99 }, autoAccept: false });
    const abandoned = demand.add(1).catch((it: unknown) => it);
    const added = other.add(2);
    await tick();
    await Promise.all([demand.close(), vi.advanceTimersByTimeAsync(25_000)]);
    expect(await abandoned).toMatchObject({ code: "DEMAND_CLOSED", mayBeAdded: true });
    link.autoAccept = true;
    link.accept(1n);
    expect((await added).id).toBe("id-2");
    expect([host.demandEndpoints.length, link.closed]).toEqual([1, false]);
  });
});

describe("calls", () => {
  test("stay within the stream's limit, and are sent again after a reconnect", async () => {
    const { demand, link, reconnect } = open();
    const found = Promise.all(Array.from({ length: 33 }, (_, at) => demand.lookup(`t${at}`)));
    await tick();
    expect(link.calls.splice(0)).toHaveLength(32);
    await reconnect();
    for (const { number } of link.calls) {
      link.send({
        case: "called",
        value: { number, kind: { case: "job", value: { state: "running" } } },
      });
      await tick();
    }
    expect((await found).map((it) => it?.state)).toEqual(Array(33).fill("running"));
  });

  test("keep their order across a reconnect, but one with a limit is not repeated", async () => {
    const { demand, link, reconnect } = open();
    const limited = demand.cancelMany({ all: true }, { limit: 5 }).catch(({ code }) => code);
    void Promise.allSettled([demand.pause(), demand.resume()]);
    await tick();
    expect(link.calls.splice(0)).toHaveLength(3);
    await reconnect();
    expect(link.calls.map(({ kind }) => kind.value)).toEqual([true, false]);
    expect(await limited).toBe("SIDECAR_UNREACHABLE");
  });

  /** Makes more calls than the stream takes at once. @returns the codes of those that fail. */
  function burst(demand: Demand<unknown, unknown>, count: number): string[] {
    const codes: string[] = [];
    for (let at = 0; at < count; at++)
      demand.lookup(`t${at}`).catch(({ code }) => codes.push(code));
    return codes;
  }

  test("have all their time from when they are first sent", async () => {
    const { demand, link, reconnect } = open();
    const codes = burst(demand, 96);
    for (const _ of [1, 2]) {
      await vi.advanceTimersByTimeAsync(15_000);
      for (const { number } of link.calls.splice(0)) {
        link.send({
          case: "called",
          value: { number, kind: { case: "refusal", value: { code: "UNKNOWN_JOB" } } },
        });
      }
    }
    await vi.advanceTimersByTimeAsync(10_000);
    await reconnect();
    expect(codes).toEqual([]);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(codes).toEqual(Array(32).fill("SIDECAR_UNREACHABLE"));
  });

  test("that are not sent yet fail when the sidecar has responded to nothing for 20 s", async () => {
    const { demand } = open();
    const codes = burst(demand, 33);
    await vi.advanceTimersByTimeAsync(5_000);
    await demand.add(1);
    await vi.advanceTimersByTimeAsync(19_999);
    expect(codes).toHaveLength(32);
    await vi.advanceTimersByTimeAsync(1);
    expect(codes).toHaveLength(33);
  });

  test("fail if the sidecar does not respond, and after close", async () => {
    const { demand } = open();
    const codeOf = () => demand.lookup("t").catch(({ code }) => code);
    const unanswered = codeOf();
    await vi.advanceTimersByTimeAsync(20_000);
    const pending = codeOf();
    await demand.close();
    const codes = await Promise.all([unanswered, pending, codeOf()]);
    expect(codes).toEqual(["SIDECAR_UNREACHABLE", "DEMAND_CLOSED", "DEMAND_CLOSED"]);
  });
});
