/**
 * The contract suite: what every client promises, through real sidecars. The same tests run for
 * plain HTTP, the TypeScript SDK and the Python client, on the default queue and on one in
 * PostgreSQL. To add a client, write a driver.
 */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Sidecars, startSidecars } from "../../bench/sidecars.ts";
import { eventually } from "../../support/eventually.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { hasPython, needsPython } from "../../support/python.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { socketCall } from "../../support/socket-client.ts";
import type { AdminCall, Driver, DriverEvent, ItemOptions, Task } from "./driver.ts";
import { startHttpDriver } from "./http-driver.ts";
import { startPythonDriver } from "./python-driver.ts";
import { startSdkDriver } from "./sdk-driver.ts";

const withPython = skipUnless(hasPython(), needsPython);
/** A client with `hasJobs` also has `Driver.admin` and `Task.steps`, and passes kinds on. */
const clients = [
  { name: "http", start: startHttpDriver, suite: describe },
  { name: "typescript", start: startSdkDriver, suite: describe, hasJobs: true },
  { name: "python", start: startPythonDriver, suite: withPython, hasJobs: true },
];
const withPostgres = skipUnless(hasPostgres(), needsPostgres);
const cases = clients.flatMap(({ name, start, suite, hasJobs = false }) => [
  { name, start, suite, hasJobs, isInPostgres: false },
  {
    name: `${name}-postgres`,
    start,
    suite: hasPostgres() ? suite : withPostgres,
    hasJobs,
    isInPostgres: true,
  },
]);
const concurrency = 4;
const hourMs = 3_600_000;
const stateHome = mkdtempSync(join(tmpdir(), "spillway-clients-"));
let sidecars: Sidecars | undefined;
let postgres: PostgresServer | undefined;

function named(manifest: typeof demandManifest, name: string, spec: Json): Json {
  return manifest((it) => {
    it.metadata.name = name;
    Object.assign(it.spec, { contract: { json: name } }, spec);
  });
}

beforeAll(async () => {
  postgres = hasPostgres() ? await PostgresServer.start() : undefined;
  const retry = { maxAttempts: 3, backoff: { initial: "50ms" } };
  const manifests = cases.flatMap(({ name, isInPostgres }) => {
    const capability = named(capabilityManifest, name, { concurrency });
    if (isInPostgres) {
      const queue = { durability: "Postgres" };
      return postgres ? [named(demandManifest, name, { retry, queue }), capability] : [];
    }
    const unserved = named(demandManifest, `${name}-unserved`, { queue: { maxItems: 1 } });
    return [named(demandManifest, name, { retry }), capability, unserved];
  });
  const env = { ...process.env, XDG_STATE_HOME: stateHome };
  sidecars = await startSidecars(
    (command, args) => spawn(command, args, { env, stdio: ["ignore", "ignore", "inherit"] }),
    { programs: ["web", "worker"], manifests, postgresUri: postgres?.uriOf() },
  );
});

afterAll(async () => {
  await sidecars?.close();
  await postgres?.remove();
  rmSync(stateHome, { recursive: true, force: true });
});

async function read(path: string): Promise<Json> {
  return JSON.parse((await socketCall(sidecars?.socketPaths[0] ?? "", { path })).text);
}

const reasonOf = async (ticket: string): Promise<string | undefined> =>
  (await read(`/v1/items/${ticket}/explain`)).reasons[0]?.code;

for (const { name, start, suite, hasJobs, isInPostgres } of cases) {
  suite(name, () => {
    const events: DriverEvent[] = [];
    let driver: Driver;

    beforeAll(async () => {
      const [producerSocket = "", workerSocket = ""] = sidecars?.socketPaths ?? [];
      const report = (event: DriverEvent): void => void events.push(event);
      const sockets = { producerSocket, workerSocket };
      driver = await start({ ...sockets, name, concurrency, report });
    });

    afterAll(() => driver.close());

    async function add(task: Task, options: ItemOptions = {}, demand = name): Promise<string> {
      const added = await driver.add(demand, task, options);
      if ("refused" in added) throw new Error(`the item was refused with ${added.refused}`);
      return added.ticket;
    }

    const eventsOf = (type: DriverEvent["type"], ...tickets: string[]): DriverEvent[] =>
      events.filter((it) => it.type === type && tickets.includes(it.ticket));
    const seen = (type: DriverEvent["type"], ticket: string): Promise<DriverEvent> =>
      eventually(() => eventsOf(type, ticket)[0], { what: `the event ${type}` });

    test.each([
      ["null", null],
      ["an empty string", ""],
      ["1 MiB", "aé😀z".repeat(2 ** 17)],
    ])("a result comes back: %s", async (_what, result) => {
      expect(await driver.outcome(await add({ result }))).toEqual({ result });
    });

    test("each of 100 items runs once and gets its own outcome once", async () => {
      const tasks = Array.from({ length: 100 }, (_, result) => ({ result }));
      const tickets = await Promise.all(tasks.map((task) => add(task)));
      expect(await Promise.all(tickets.map((it) => driver.outcome(it)))).toEqual(tasks);
      // Outcomes are reported in order, so a duplicate would come before that of a later item.
      const last = await add({});
      await driver.outcome(last);
      await seen("outcome", last);
      for (const type of ["started", "outcome"] as const) {
        const reported = eventsOf(type, ...tickets).map((it) => it.ticket);
        expect(reported.toSorted()).toEqual(tickets.toSorted());
      }
    });

    test("a rejection arrives with code, message and details, and is not retried", async () => {
      const reject = { code: "NO_RATE", message: "No rate for €.", details: { tried: [1, null] } };
      const ticket = await add({ reject });
      expect(await driver.outcome(ticket)).toEqual({ error: { ...reject, retryable: false } });
      expect(eventsOf("started", ticket)).toHaveLength(1);
    });

    test("a failed attempt is retried, and the attempt number grows", async () => {
      const ticket = await add({ failures: 2, result: "at last" });
      expect(await driver.outcome(ticket)).toEqual({ result: "at last" });
      expect(eventsOf("started", ticket).map((it) => it.attempt)).toEqual([1, 2, 3]);
    });

    test("the error of the last allowed attempt is the outcome", async () => {
      const outcome = await driver.outcome(await add({ failures: 3 }));
      expect(outcome).toMatchObject({ error: { code: "NOT_YET", retryable: true } });
    });

    test("an idempotency key gives the same ticket, and the item runs once", async () => {
      const again = (): Promise<string> => add({ result: 1 }, { idempotencyKey: "same" });
      const [ticket, second] = await Promise.all([again(), again()]);
      await driver.outcome(ticket);
      expect([second, await again()]).toEqual([ticket, ticket]);
      expect(await driver.outcome(ticket)).toEqual({ result: 1 });
      expect(eventsOf("started", ticket)).toHaveLength(1);
    });

    test("an idempotency key with another request is refused", async () => {
      const options = { idempotencyKey: "conflict" };
      await add({ result: 1 }, options);
      const added = await driver.add(name, { result: 2 }, options);
      expect(added).toEqual({ refused: "IDEMPOTENCY_CONFLICT" });
    });

    test("an ordering key keeps the order, also across retries", async () => {
      const options = { orderingKey: "account" };
      const first = await add({ hang: true }, options);
      const second = await add({ failures: 2 }, options);
      const third = await add({}, options);
      await seen("started", first);
      await driver.cancel(first);
      await driver.outcome(third);
      const started = eventsOf("started", first, second, third).map((it) => it.ticket);
      expect(started).toEqual([first, second, second, second, third]);
    });

    if (isInPostgres) {
      test("a unique key is refused", async () => {
        const added = await driver.add(name, {}, { uniqueKey: "report" });
        expect(added).toEqual({ refused: "INVALID_ARGUMENT" });
      });
    } else {
      test("a unique key replaces the request and the delay of a waiting item", async () => {
        const ticket = await add({ result: "old" }, { uniqueKey: "report", delayMs: hourMs });
        expect(await add({ result: "new" }, { uniqueKey: "report" })).toBe(ticket);
        expect(await driver.outcome(ticket)).toEqual({ result: "new" });
        expect(eventsOf("started", ticket)).toHaveLength(1);
      });

      test("a full queue refuses an item, and accepts one when it has capacity again", async () => {
        const demand = `${name}-unserved`;
        const ticket = await add({}, {}, demand);
        expect(await driver.add(demand, {}, {})).toEqual({ refused: "QUEUE_FULL" });
        await driver.cancel(ticket);
        await driver.outcome(ticket);
        expect(await driver.add(demand, {}, {})).toHaveProperty("ticket");
      });
    }

    test("holdKey stops one fairness key and no other, and counts no attempt", async () => {
      const first = await add({ holdKeyMs: hourMs }, { fairnessKey: "held" });
      await eventually(async () => (await reasonOf(first)) === "KEY_HELD", { what: "the hold" });
      const second = await add({}, { fairnessKey: "held" });
      await driver.outcome(await add({}, { fairnessKey: "free" }));
      expect(await reasonOf(second)).toBe("KEY_HELD");
      expect((await read(`/v1/items/${first}`)).attempts).toMatchObject({ failed: 0 });
      expect((await read(`/v1/demands/${name}`)).limited).toEqual({ items: 2, by: ["holdKey"] });
      await Promise.all([first, second].map((ticket) => driver.cancel(ticket)));
    });

    test("a worker sees how often its item was held", async () => {
      const ticket = await add({ holdKeyMs: 1 }, { fairnessKey: "often" });
      const third = await eventually(() => eventsOf("started", ticket)[2], { what: "two holds" });
      await driver.cancel(ticket);
      expect(third).toMatchObject({ attempt: 1, holds: 2 });
    });

    test("a worker learns the runAt of its item", async () => {
      const ticket = await add({}, { runAt: "2020-01-31T09:00:00.123+01:00" });
      expect((await seen("started", ticket)).scheduledAt).toBe("2020-01-31T08:00:00.123Z");
    });

    test("an item can wait for a year, by a delay or by runAt", async () => {
      const delayMs = 365 * 24 * hourMs;
      const runAt = new Date(Date.now() + delayMs).toISOString();
      for (const options of [{ delayMs, deadlineMs: delayMs + hourMs }, { runAt }]) {
        const ticket = await add({}, options);
        const { until } = (await read(`/v1/items/${ticket}/explain`)).reasons[0].facts;
        expect(Math.round((Date.parse(until) - Date.parse(runAt)) / hourMs)).toBeCloseTo(0);
        await driver.cancel(ticket);
      }
    });

    test("an item expires at its deadline", async () => {
      const ticket = await add({ hang: true }, { deadlineMs: 200 });
      expect(await driver.outcome(ticket)).toEqual({ system: "DEADLINE_EXCEEDED" });
    });

    test("cancel ends a waiting item, and no worker gets it", async () => {
      const ticket = await add({}, { delayMs: hourMs });
      await driver.outcome(await add({}));
      await driver.cancel(ticket);
      expect(await driver.outcome(ticket)).toEqual({ system: "CANCELLED" });
      expect(eventsOf("started", ticket)).toEqual([]);
    });

    test("cancel ends a running item, and its worker is notified", async () => {
      const ticket = await add({ hang: true });
      await seen("started", ticket);
      expect(eventsOf("cancelled", ticket)).toEqual([]);
      await driver.cancel(ticket);
      expect(await driver.outcome(ticket)).toEqual({ system: "CANCELLED" });
      await seen("cancelled", ticket);
    });

    test.each<[string, ItemOptions]>([
      ["a priority above 9", { priority: 10 }],
      ["a negative priority", { priority: -1 }],
      ["an empty key", { idempotencyKey: "" }],
      ["a key that is too long", { orderingKey: "k".repeat(257) }],
      ["an empty fairness key", { fairnessKey: "" }],
      ["a unique key that is too long", { uniqueKey: "k".repeat(257) }],
      ["a unique key beside an ordering key", { uniqueKey: "a", orderingKey: "b" }],
      ["a delay of 367 days", { delayMs: 367 * 24 * hourMs }],
      ["a runAt in more than a year", { runAt: "2200-01-01T00:00:00Z" }],
      ["a deadline before the delay", { delayMs: 2_000, deadlineMs: 1_000 }],
    ])("an invalid option is refused: %s", async (_what, options) => {
      expect(await driver.add(name, {}, options)).toEqual({ refused: "INVALID_ARGUMENT" });
    });

    test("an unknown Demand is refused", async () => {
      expect(await driver.add("unknown", {}, {})).toEqual({ refused: "UNKNOWN_DEMAND" });
    });

    test("traceparent reaches the worker", async () => {
      const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
      expect(await seen("started", await add({}, { traceparent }))).toMatchObject({ traceparent });
    });

    if (!hasJobs) return;
    const admin = (...call: AdminCall): Promise<Json> => Promise.resolve(driver.admin?.(...call));
    const reject = { code: "NO", message: "No.", details: null };

    test("an add sets the kind and the number of attempts", async () => {
      const ticket = await add({ failures: 1 }, { kind: "once", maxAttempts: 1 });
      expect(await driver.outcome(ticket)).toMatchObject({ error: { code: "NOT_YET" } });
      expect(eventsOf("started", ticket)).toMatchObject([{ kind: "once" }]);
    });

    test("one filter counts, lists, cancels and discards", async () => {
      const filter = { kind: "filtered", fairnessKey: "ann" };
      const dead = await add({ reject }, filter);
      await driver.outcome(dead);
      const delayed = await add({}, { ...filter, delayMs: hourMs });
      expect(await admin("counts", filter)).toMatchObject({ dead: 1, delayed: 1, done: 0 });
      expect((await admin("list", filter)).items).toMatchObject([
        { id: dead, state: "dead", ...filter, request: { reject }, failure: { code: "NO" } },
        { id: delayed, state: "delayed" },
      ]);
      expect(await admin("cancelMany", filter)).toEqual({ changed: 1 });
      expect(await admin("discardMany", { code: "NO", ...filter })).toEqual({ changed: 1 });
      expect(await driver.outcome(delayed)).toEqual({ system: "CANCELLED" });
    });

    test("a pause holds an item back until it is lifted", async () => {
      expect([await admin("pause"), await admin("pause")]).toEqual([true, false]);
      const ticket = await add({});
      expect(await admin("counts", { ids: [ticket] })).toMatchObject({ ready: 1 });
      expect(await admin("resume")).toBe(true);
      expect(await driver.outcome(ticket)).toEqual({ result: null });
    });

    test("a step runs once, across a sleep and a failure", async () => {
      const steps = [{ step: "pay" }, { sleep: "wait", durationMs: 200 }];
      const ticket = await add({ steps, failures: 1 });
      const result = [{ key: `${ticket}.0.pay`, attempt: 1 }, null];
      expect(await driver.outcome(ticket)).toEqual({ result });
      expect(eventsOf("started", ticket).at(-1)).toMatchObject({ attempt: 2 });
    });

    test("a parent gets the counts of its batch, and a restart adds it again", async () => {
      const batch = { batch: "send", tasks: [{}, {}, { reject }], options: { kind: "child" } };
      const ticket = await add({ steps: [batch] });
      const counts = { added: 3, done: 2, dead: 1, cancelled: 0, expired: 0, wasCancelled: false };
      const id = `1.${ticket}.0.send`;
      expect(await driver.outcome(ticket)).toEqual({ result: [{ id, ...counts }] });
      expect(await admin("lookupBatch", id)).toEqual({ id, ...counts, open: 0, isSealed: true });
      expect(events.filter((it) => it.batchId === id && it.kind === "child")).toHaveLength(3);

      const dead = await add({ steps: [batch], reject });
      await driver.outcome(dead);
      const redriven = await admin("redriveMany", { ids: [dead] }, { restart: true });
      expect(redriven).toEqual({ changed: 1, skipped: 0, isFull: false });
      const isAddedAgain = () => events.some((it) => it.batchId === `1.${dead}.1.send`);
      await eventually(isAddedAgain, { what: "the next generation" });
    });
  });
}
