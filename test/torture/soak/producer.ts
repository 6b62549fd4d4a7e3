/** The soak's producer. Every key, kind, session, tag and script that it uses is new. */
import { once, setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import { request, type RequestOptions } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { Demand, SessionCacheManager } from "spillway";
import { RespClient } from "../../support/resp-client.ts";
import { stores, files, fresh, newTask, record, recordActivity, type Task } from "./workload.ts";

type Tasks = Demand<Task, string>;

/** It outlives every call, as an application's signal for its shutdown does. */
const { signal: lifetime } = new AbortController();
setMaxListeners(0, lifetime);

/** Repeats an activity until the load ends. A slow machine gets less load, and no backlog. */
function every(periodMs: number, name: string, act: () => Promise<unknown>): void {
  const repeat = async (): Promise<void> => {
    // Without an entry, an activity that hangs in its first call would be missed.
    recordActivity(name);
    while (!existsSync(files.stop)) {
      recordActivity(name, await act().then(() => undefined, String));
      await delay(periodMs - (Date.now() % periodMs));
    }
  };
  void repeat();
}

function times(count: number, act: () => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, act));
}

function newKeys() {
  return { kind: fresh(), orderingKey: fresh(), tenant: fresh(), idempotencyKey: fresh() };
}

/** Adds a job that must run. */
async function add(demand: Tasks, task: Task, options: Parameters<Tasks["add"]>[1] = newKeys()) {
  const job = await demand.add(task, options);
  record({ type: "acknowledged", store: demand.name.replace(/-.*/, ""), id: task.id });
  return job;
}

async function addAndAwait(demand: Tasks): Promise<void> {
  const job = await add(demand, newTask());
  await job.result({ signal: lifetime });
}

/** Begins a wait, and gives it up. */
async function abandon(wait: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const signal = AbortSignal.timeout(300);
  await wait(signal).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}

function abandonRequest(options: RequestOptions, status = 200): Promise<void> {
  return abandon(async (signal) => {
    const socketPath = process.env["SPILLWAY_SOCKET"];
    const sent = request({ ...options, socketPath, signal, agent: false });
    const [response] = await once(sent.on("error", () => undefined).end(), "response");
    await once(response.resume(), "end");
    if (response.statusCode !== status) throw new Error(`the status is ${response.statusCode}`);
  });
}

function addJobs(store: string): void {
  const demand: Tasks = new Demand(store);
  every(2_000, `${store} results`, () => times(3, () => addAndAwait(demand)));
  for (const act of ["fail", "reject", "hold", "stop", "steps", "batch"] as const) {
    every(4_000, `${store} ${act}`, () => add(demand, newTask(act)));
  }
  every(4_000, `${store} deadline`, () => demand.add(newTask("hang"), { deadlineMs: 1_000 }));
  every(4_000, `${store} cancel`, async () => {
    const job = await demand.add(newTask(), { ...newKeys(), delayMs: 30_000 });
    await job.cancel();
  });
  every(4_000, `${store} unclosed Demand`, () => add(new Demand(store), newTask()));
  every(8_000, `${store} administration`, async () => {
    await demand.counts();
    await demand.list({ state: "dead" }, { limit: 5 });
    await demand.redriveMany({ state: "dead" }, { limit: 1 });
  });
  every(4_000, `${store} unique key`, () => {
    const task = newTask();
    const uniqueKey = fresh();
    return times(2, () => add(demand, task, { uniqueKey, delayMs: 1_000 }));
  });
}

function addPushedJobs(store: string): void {
  const demand: Tasks = new Demand(`${store}-pushed`);
  every(2_000, `${store} push`, () => times(4, () => addAndAwait(demand)));
  every(4_000, `${store} rejected push`, () => add(demand, newTask("reject")));
}

function abandonWaits(store: string): void {
  const demand: Tasks = new Demand(store);
  // The end of a job would free what a wait has left. Only a database can let them all stay open.
  const delayMs = store === "postgres" ? 86_400_000 : 10_000;
  every(2_000, `${store} abandoned wait`, () =>
    abandon((signal) => demand.addAndWait(newTask(), { delayMs, signal })),
  );
  every(2_000, `${store} abandoned HTTP wait`, async () => {
    const { id } = await demand.add(newTask(), { delayMs });
    await abandonRequest({ path: `/v1/jobs/${id}?wait=60s` });
  });
  every(8_000, `${store} abandoned stream`, async () => {
    const leaving: Tasks = new Demand(store);
    leaving.handler(() => undefined);
    await leaving.add(newTask(), { delayMs });
    await leaving.close({ graceMs: 0 });
  });
}

function useSessions(): void {
  const options = { sidecar: { tier: "visitors" } };
  const sessions = new SessionCacheManager(options);
  const uses: Record<string, (id: string, tag: string) => Promise<unknown>> = {
    get: (id) => Promise.all([sessions.get(id), sessions.get(fresh())]),
    touch: (id) => sessions.touch(id, { ttlMs: 9_000 }),
    delete: (id) => sessions.delete(id),
    renew: async (id, tag) => {
      const version = await sessions.set(id, tag);
      await sessions.delete(id);
      await sessions.set(fresh(), tag, {
        ttlMs: 5_000,
        tags: [tag],
        inherits: [{ tag, id, version }],
      });
    },
    list: (_id, tag) => sessions.list({ tag }),
    revoke: (_id, tag) => sessions.revoke({ tag }),
  };
  for (const [name, use] of Object.entries(uses)) {
    every(2_000, `session ${name}`, async () => {
      const id = fresh();
      const tag = fresh();
      await sessions.set(id, tag.repeat(8), { ttlMs: 5_000, tags: [tag] });
      await use(id, tag);
    });
  }
  every(8_000, "session events", async () => {
    const unsubscribe = sessions.on("revoke", () => undefined, { scope: "tier" });
    await delay(300);
    unsubscribe();
  });
  every(8_000, "closed session manager", async () => {
    await using own = new SessionCacheManager(options);
    await own.get(fresh());
  });
}

async function useRedis(): Promise<void> {
  const client = await RespClient.open(process.env["SPILLWAY_REDIS_SOCKET"] ?? "");
  const script = () => ["EVAL", `return '${fresh()}'`, 1, fresh()];
  const set = ["SET", `${fresh()}:key`, 1, "EX", 5];
  const [reply] = await client.pipeline([set, script(), script(), [fresh()]]);
  client.close();
  if (reply !== "+OK\r\n") throw new Error(reply);
}

for (const store of Object.keys(stores)) {
  addJobs(store);
  addPushedJobs(store);
  abandonWaits(store);
}
useSessions();
every(2_000, "Redis", useRedis);
every(4_000, "unknown route", () => abandonRequest({ path: `/v1/${fresh()}` }, 404));
every(4_000, "unknown Demand", () => abandonRequest({ path: `/v1/demands/${fresh()}` }, 404));
// `spillway up` would restart a program that ends with its load.
setInterval(() => undefined, 60_000);
