/** `spillway/testing`. The test mode lasts as long as its process, so this file has its own. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { StringValueSchema as Text } from "@bufbuild/protobuf/wkt";
import fastifyCookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import Fastify from "fastify";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import {
  Capability,
  config,
  Demand,
  type DemandSettingsOptions,
  RejectError,
  RetryableError,
  SessionCacheManager,
  type SessionCacheOptions,
  type WorkContext,
} from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { SpillwayStore } from "../../../clients/typescript/session-stores/fastify-session.ts";
import { TestEnvironment, useTestEnvironment } from "../../../clients/typescript/testing/index.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const minuteMs = 60_000;
const hourMs = 3_600_000;
const dayMs = 86_400_000;
const start = new Date("2030-01-01T00:00:00Z");
const environment = useTestEnvironment();
const warnings: string[] = [];
config.onWarning(({ code }) => warnings.push(code));

beforeEach(() => environment.reset({ now: start }));
afterEach(() => expect(warnings.splice(0)).toEqual([]));

const elapsedMs = (): number => environment.now.getTime() - start.getTime();

function demandOf(json: string, options: DemandSettingsOptions & { name?: string } = {}) {
  const demand = new Demand({ json, ...options });
  onTestFinished(() => demand.close({ graceMs: 0 }));
  return demand;
}

function workerOf(json: string, work: (request: unknown, context: WorkContext) => unknown) {
  const capability = new Capability({ json }, work);
  onTestFinished(() => capability.close({ graceMs: 0 }));
  return capability;
}

/** @returns the request and the time of each attempt. */
function recorderOf(json: string): [unknown, number][] {
  const attempts: [unknown, number][] = [];
  workerOf(json, (request) => void attempts.push([request, elapsedMs()]));
  return attempts;
}

describe("jobs", () => {
  test("are listed as a worker would get them, and wait until the test runs them", async () => {
    const attempts = recorderOf("mail");
    const mails = demandOf("mail");
    const request = { at: start };
    mails.addWorkItem(request, { priority: 1 });
    mails.addWorkItem("urgent", { priority: 9 });
    request.at = new Date(0);
    expect(await environment.added(mails)).toMatchObject([
      { request: { at: start.toISOString() }, options: { priority: 1 }, outcome: undefined },
      { request: "urgent" },
    ]);
    expect(attempts).toEqual([]);
    await environment.runDue();
    expect(attempts).toEqual([
      ["urgent", 0],
      [{ at: start.toISOString() }, 0],
    ]);
    expect((await environment.added("mail"))[0]?.outcome?.kind).toBe("result");
    mails.addWorkItem("later");
    expect(await environment.added(mails)).toHaveLength(3);
    expect(attempts).toHaveLength(2);
  });

  test("are not listed under a name that no Demand has", async () => {
    demandOf("mail");
    await expect(environment.added("mial")).rejects.toMatchObject({ code: "INVALID_OPTION" });
  });

  test("are listed once if a key merges them, and not at all if they are refused", async () => {
    const mails = demandOf("mail");
    mails.addWorkItem(1, { uniqueKey: "a" });
    mails.addWorkItem(2, { uniqueKey: "a" });
    await expect(mails.add(3, { priority: 11 })).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
    });
    expect(await environment.added(mails)).toMatchObject([{ request: 2 }]);
  });

  test("run when the program waits for an outcome, also with protobuf", async () => {
    const contract = { request: Text, response: Text };
    await using texts = new Demand(contract);
    texts.announce();
    const { outcome } = texts.addWorkItem({ value: "a" });
    await using _worker = new Capability(contract, ({ value }) => ({ value: `${value}!` }));
    expect(await outcome).toMatchObject({ result: { value: "a!" } });
  });

  test("of several Demands all run in one slot without any time passing", async () => {
    const attempts = recorderOf("mail");
    const demands = ["a", "a", "b", "c"].map((name) => demandOf("mail", { name }));
    for (let round = 1; round <= 3; round++) {
      for (const demand of demands) for (let i = 0; i < 40; i++) demand.addWorkItem(i);
      await environment.runDue();
      expect(attempts).toHaveLength(160 * round);
    }
  });

  test("outlive their Demand's close, which runs only what the program waits for", async () => {
    const attempts = recorderOf("mail");
    const mails = demandOf("mail");
    await mails.add("later", { delayMs: 1 });
    const waits = Promise.allSettled(
      [0, 2].map((delayMs) => mails.addAndWait(delayMs, { delayMs })),
    );
    await mails.close({ graceMs: hourMs });
    expect(await waits).toMatchObject([{ value: null }, { reason: { code: "DEMAND_CLOSED" } }]);
    await environment.advance(2);
    expect(attempts.map(([request]) => request)).toEqual([0, "later", 2]);
  });
});

describe("the clock", () => {
  test("starts a delayed job at its time, and no earlier", async () => {
    const attempts = recorderOf("mail");
    const mails = demandOf("mail");
    mails.addWorkItem("delay", { delayMs: 30 * dayMs });
    mails.addWorkItem("date", { runAt: new Date("2030-01-02T00:00:00Z") });
    await environment.advance(30 * dayMs - 1);
    expect(attempts).toEqual([["date", dayMs]]);
    await environment.advance(1);
    expect(attempts[1]).toEqual(["delay", 30 * dayMs]);
  });

  test("retries after the longest backoff, until the job is dead", async () => {
    const times: number[] = [];
    workerOf("mail", () => {
      times.push(elapsedMs());
      throw new Error("no connection");
    });
    const mails = demandOf("mail");
    const mail = { retry: { maxAttempts: 4, backoff: { initialMs: 1_000 } } };
    await environment.reset({ now: start, demands: { mail }, allowErrors: true });
    mails.addWorkItem(1);
    await environment.advance(hourMs);
    expect(times).toEqual([0, 1_000, 3_000, 7_000]);
    expect(await environment.added(mails)).toMatchObject([{ outcome: { kind: "error" } }]);
    expect(warnings.splice(0)).toEqual(times.map(() => "ATTEMPT_FAILED"));
  });

  test("need not move for a retry without a delay", async () => {
    workerOf("mail", (_, { attempt }) => {
      if (attempt < 3) throw new RetryableError("BUSY", "busy", { delayMs: 0 });
      return attempt;
    });
    expect(await demandOf("mail").addWorkItem(1).outcome).toMatchObject({ result: 3 });
  });

  test("follows the rate limit and the schedules that stand for a manifest", async () => {
    const mails = recorderOf("mail");
    const reports = recorderOf("report");
    const demand = demandOf("mail");
    demandOf("report");
    const schedules = [{ name: "nightly", cron: "0 2 * * *", request: '"night"' }];
    const mail = {
      rateLimit: { demand: { perSecond: 1 / 60 } },
    } as const;
    await environment.reset({ now: start, demands: { mail, report: { schedules } } });
    for (const number of [1, 2, 3]) demand.addWorkItem(number);
    await environment.advance(2 * dayMs);
    expect(mails).toEqual([
      [1, minuteMs],
      [2, 2 * minuteMs],
      [3, 3 * minuteMs],
    ]);
    expect(reports).toEqual([
      ["night", 2 * hourMs],
      ["night", 26 * hourMs],
    ]);
  });

  test("stands still while an attempt or a handler waits for real I/O", async () => {
    const times: number[] = [];
    const wait = async () => void times.push((await sleep(20), elapsedMs()));
    workerOf("mail", wait);
    demandOf("mail").handler(wait).addWorkItem(1, { delayMs: 5 });
    await environment.advance(hourMs);
    expect(times).toEqual([5, 5]);
  });

  test("moves while an attempt waits for the outcome of a delayed job", async () => {
    const orders = demandOf("order");
    const payments = demandOf("payment");
    workerOf("payment", () => elapsedMs());
    workerOf("order", async () => {
      const paid = await payments.addWorkItem(1, { delayMs: 5 * minuteMs }).outcome;
      await sleep(20);
      return [paid.kind, elapsedMs()];
    });
    orders.addWorkItem(1);
    await environment.runDue();
    await environment.advance(hourMs);
    const [order] = await environment.added(orders);
    expect(order?.outcome).toMatchObject({ result: ["result", 5 * minuteMs] });
  });

  test("refuses to go back", async () => {
    await expect(environment.advance(-1)).rejects.toMatchObject({ code: "INVALID_OPTION" });
  });
});

describe("an error that a function did not expect", () => {
  const bug = new TypeError("user is undefined");
  const throwBug = (): never => {
    throw bug;
  };

  test("is thrown by the call that ran it, once", async () => {
    workerOf("mail", throwBug);
    await demandOf("mail").add(1);
    await expect(environment.runDue()).rejects.toBe(bug);
    await environment.runDue();
    await expect(environment.advance(hourMs)).rejects.toBe(bug);
    expect(warnings.splice(0)).toEqual(["ATTEMPT_FAILED", "ATTEMPT_FAILED"]);
  });

  test("ends a wait for a result, also if the function of a child throws it", async () => {
    const payments = demandOf("payment");
    workerOf("payment", throwBug);
    workerOf("order", (_, { signal }) => payments.addAndWait(1, { signal }));
    await expect(demandOf("order").addAndWait(1)).rejects.toBe(bug);
    expect(warnings.splice(0)).toEqual(["ATTEMPT_FAILED"]);
  });

  test("is thrown for a handler too", async () => {
    workerOf("mail", () => 1);
    await demandOf("mail").handler(throwBug).add(1);
    await expect(environment.runDue()).rejects.toBe(bug);
    expect(warnings.splice(0)).toEqual(["HANDLER_FAILED"]);
  });
});

describe("settings", () => {
  const manifest = (kind: string, spec: string) =>
    `apiVersion: spillway.dev/v1alpha1\nkind: ${kind}\nmetadata: { name: mail }\nspec: ${spec}\n---\n`;

  function folderWith(...manifests: string[]): string {
    const folder = temporaryFolder();
    writeFileSync(join(folder, "mail.yaml"), manifests.join(""));
    writeFileSync(join(folder, "of-helm.yaml"), "{{ not: yaml");
    return folder;
  }

  function failingWorker(): boolean[] {
    const attempts: boolean[] = [];
    workerOf("mail", (_, { isLastAttempt }) => {
      attempts.push(isLastAttempt);
      throw new RetryableError("BUSY", "busy");
    });
    return attempts;
  }

  test("in the code are ignored with a warning, as with a sidecar", async () => {
    const attempts = failingWorker();
    await demandOf("mail", { retry: { maxAttempts: 1 } }).add(1);
    await environment.advance(minuteMs);
    expect(attempts.length).toBeGreaterThan(1);
    expect(warnings.splice(0)).toEqual(["OPTION_IGNORED"]);
  });

  test("in the code hold for a program that has chosen to run without a sidecar", async () => {
    const program = new Program();
    const own = new TestEnvironment(program);
    program.config.setNoCAMode();
    const mails = own.run(() => demandOf("mail", { retry: { maxAttempts: 1 } }));
    own.run(failingWorker);
    await expect(mails.addAndWait(1)).rejects.toMatchObject({ code: "BUSY" });
  });

  test("allow no batch in a program that has chosen to run without a sidecar", async () => {
    const program = new Program();
    const own = new TestEnvironment(program);
    program.config.setNoCAMode();
    const [parents, mails] = own.run(() => [demandOf("parent"), demandOf("mail")] as const);
    own.run(() => workerOf("parent", (_request, job) => job.batch("send", mails, [1])));
    await expect(parents.addAndWait(1)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("come from the manifests", async () => {
    const own = new TestEnvironment();
    const demand = manifest("Demand", "{ retry: { maxAttempts: 2 } }");
    await own.reset({
      manifests: folderWith(demand, manifest("Capability", "{ concurrency: 3 }")),
    });
    const mails = own.run(() => demandOf("mail"));
    const attempts = own.run(failingWorker);
    await mails.add(1);
    await own.advance(hourMs);
    expect(attempts).toEqual([false, true]);
    const allRun = Promise.withResolvers<void>();
    let running = 0;
    own.run(() => workerOf("mail", () => (++running === 3 ? allRun.resolve() : allRun.promise)));
    await mails.addMany([1, 2, 3]);
    await own.runDue();
    expect(running).toBe(3);
  });

  test("are refused if a manifest is wrong or missing", async () => {
    const own = new TestEnvironment();
    const refusal = expect.objectContaining({ code: "INVALID_OPTION" });
    const wrong = folderWith(manifest("Demand", "{ retry: { maxAttempts: -1 } }"));
    for (const manifests of [wrong, "/nowhere"]) {
      await expect(own.reset({ manifests })).rejects.toThrow(refusal);
    }
    await own.reset({ manifests: folderWith(manifest("Demand", "{}")) });
    expect(() => own.run(() => demandOf("mial"))).toThrow(refusal);
    expect(() => own.run(failingWorker)).toThrow(refusal);
  });
});

describe("work that does not end fails the test, and not the next one", () => {
  test.for(["an attempt that hangs", "jobs that add jobs"])("%s", async (kind) => {
    await environment.reset({ timeoutMs: 50 });
    const mails = demandOf("mail");
    workerOf("mail", async (request, { signal }) => {
      if (request === "last") throw new RejectError("LAST", "the last one");
      if (kind === "jobs that add jobs") mails.addWorkItem(1);
      else await new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    mails.addWorkItem(1);
    await expect(environment.runDue()).rejects.toMatchObject({ code: "TEST_TIMEOUT" });
    await environment.reset();
    mails.addWorkItem("last");
    await environment.runDue();
    expect(await environment.added(mails)).toMatchObject([
      { outcome: { error: { code: "LAST" } } },
    ]);
  });
});

describe("isolation", () => {
  test("a reset ends the tickets and forgets jobs and keys, but the objects work on", async () => {
    const attempts = recorderOf("mail");
    const mails = demandOf("mail");
    const old = mails.addWorkItem("old", { idempotencyKey: "a", delayMs: 1 });
    const { outcome } = old;
    await environment.reset({ now: start });
    expect(await outcome).toMatchObject({ system: { code: "SHUTDOWN" } });
    expect(await environment.added(mails)).toEqual([]);
    mails.addWorkItem("new", { idempotencyKey: "a" });
    await environment.runDue();
    expect(attempts).toEqual([["new", 0]]);
    expect(await mails.lookup(await old.id).catch(() => undefined)).toBeUndefined();
  });

  test("two environments never see each other's jobs", async () => {
    const results = ["a", "b"].map(async (name) => {
      const host = new TestEnvironment();
      await using demand = host.run(() => new Demand({ json: "invoice" }));
      await using _worker = host.run(() => new Capability({ json: "invoice" }, () => name));
      demand.announce();
      return await Promise.all([1, 2, 3].map((it) => demand.addWorkItem(it).outcome));
    });
    expect(await Promise.all(results)).toMatchObject(
      ["a", "b"].map((result) => [{ result }, { result }, { result }]),
    );
  });

  test("the program's configuration is ignored, at any time", async () => {
    const attempts = recorderOf("mail");
    config.setNoCAMode();
    config.useSidecar("");
    await demandOf("mail").addWorkItem(1).outcome;
    expect(attempts).toHaveLength(1);
  });

  test("a program that has started outside the environment is refused", async () => {
    const working = new Program();
    const withSessions = new Program();
    working.config.useSidecar("/nowhere");
    const [, hold] = working.openEndpoint(() => undefined);
    onTestFinished(() => hold.release());
    withSessions.addSessions();
    for (const program of [working, withSessions]) {
      expect(() => new TestEnvironment(program)).toThrow(
        expect.objectContaining({ code: "CONFIG_IN_USE" }),
      );
    }
  });

  test("a wrong schedule or option is refused, and changes nothing", async () => {
    const schedules = [{ name: "never", cron: "wrong", request: "1" }];
    const refusal = expect.objectContaining({ code: "INVALID_OPTION" });
    const mails = demandOf("mail");
    mails.addWorkItem(1);
    await expect(environment.reset({ demands: { mail: { schedules } } })).rejects.toThrow(refusal);
    await expect(environment.reset({ now: new Date(Number.NaN) })).rejects.toThrow(refusal);
    const tiers = { shop: { ttl: { idleMs: -1 } } };
    await expect(environment.reset({ tiers })).rejects.toThrow(refusal);
    expect(await environment.added(mails)).toMatchObject([{ outcome: undefined }]);
  });
});

describe("sessions", () => {
  const tier = { sidecar: { socketPath: "", tier: "shop" } };

  function sessionsOf(options: SessionCacheOptions): SessionCacheManager {
    const sessions = new SessionCacheManager(options);
    onTestFinished(() => sessions.close());
    return sessions;
  }

  test("expire by the clock, and tell their listener", async () => {
    const sessions = sessionsOf({ table: "/nowhere/shop", create: true, ttlMs: hourMs });
    const expired: unknown[] = [];
    sessions.on("expire", (it) => void expired.push(it));
    await sessions.set("ann", "1", { tags: ["user"] });
    await environment.advance(hourMs - 1);
    expect(await sessions.list({ tag: "user" })).toMatchObject([{ createdAtMs: start.getTime() }]);
    expect(sessions.getLocal("ann")).toEqual(Buffer.from("1"));
    await environment.advance(1);
    expect(await sessions.get("ann")).toBeUndefined();
    expect(expired).toEqual([{ id: "ann" }]);
  });

  test("are shared by the managers of one tier, and end with a reset", async () => {
    const writer = sessionsOf(tier);
    const reader = sessionsOf({ ...tier, readOnly: true });
    await writer.set("ann", "1");
    expect(await reader.get("ann")).toEqual(Buffer.from("1"));
    await expect(reader.delete("ann")).rejects.toMatchObject({ code: "READ_ONLY" });
    await environment.reset({ tiers: { shop: { ttl: { idleMs: minuteMs } } } });
    expect(reader.getLocal("ann")).toBeUndefined();
    await writer.set("bob", "2");
    await environment.advance(minuteMs);
    expect(reader.getLocal("bob")).toBeUndefined();
  });

  test("of a web framework are extended by use, and end without it", async () => {
    const app = Fastify();
    onTestFinished(() => app.close());
    const store = new SpillwayStore({ sessions: sessionsOf(tier) });
    const cookie = { secure: false, maxAge: hourMs };
    await app
      .register(fastifyCookie)
      .register(fastifySession, { secret: "s".repeat(32), store, cookie });
    app.get("/", (request) => request.session.sessionId);
    const first = await app.inject("/");
    const headers = { cookie: String(first.headers["set-cookie"]).split(";")[0] };
    const isSameAfter = async (durationMs: number): Promise<boolean> => {
      await environment.advance(durationMs);
      return (await app.inject({ url: "/", headers })).body === first.body;
    };
    expect(await isSameAfter(50 * minuteMs)).toBe(true);
    expect(await isSameAfter(50 * minuteMs)).toBe(true);
    expect(await isSameAfter(67 * minuteMs)).toBe(false);
  });
});

describe("a Demand in PostgreSQL", () => {
  const client = { query: () => expect.unreachable("the connection was used") };
  const demands = { rows: { store: "postgres" }, plain: {} } as const;

  test("records and runs an add in a transaction, without SQL", async () => {
    await environment.reset({ demands, assumeCommits: true });
    const rows = demandOf("rows");
    workerOf("rows", (request) => [request]);
    const job = await rows.addInTransaction(client, "a", { priority: 7 });
    expect(await environment.added(rows)).toMatchObject([
      { request: "a", options: { priority: 7 } },
    ]);
    expect(await job.result()).toEqual(["a"]);
  });

  test("is the only kind that takes adds in a transaction", async () => {
    await environment.reset({ demands });
    const elsewhere = demandOf("plain").addInTransaction(client, "a");
    await expect(elsewhere).rejects.toMatchObject({ code: "UNKNOWN_DEMAND" });
  });
});
