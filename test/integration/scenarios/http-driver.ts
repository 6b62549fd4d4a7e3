/** The driver for plain HTTP, as docs/reference/http-api.md describes it. */
import { createParser } from "eventsource-parser";
import type { Driver, DriverSetup, Ending, Task } from "../../scenarios/rig/driver.ts";
import type { Json } from "../../support/manifests.ts";
import { open, type SocketCall, socketCall } from "../../support/socket-client.ts";

/** Starts a producer and a worker in this process. */
export async function openHttpDriver(
  setup: DriverSetup,
  sockets: readonly string[],
): Promise<Driver> {
  const [producerSocket = "", workerSocket = ""] = sockets;
  const { finish, close } = await startWorker(setup, workerSocket);
  const methods: Json = { ...producerMethods(`/v1/demands/${setup.name}`, producerSocket), finish };
  return { call: async (method, ...args) => methods[method](...args), close };
}

function producerMethods(demand: string, socket: string) {
  const send = async (request: SocketCall) => unlessRefused(await call(socket, request));
  const get = (path: string, ...fields: object[]) =>
    send({ path: `${path}?${String(new URLSearchParams(renamed(...fields)))}` });
  const change =
    (action: string) =>
    (...fields: object[]) =>
      send(post(`${demand}/${action}`, renamed(...fields)));
  return {
    async add(request: Task, given: object) {
      const options = renamed(given);
      // No header has `runAt`, or a line break.
      if (options.runAt === undefined && !Object.values(options).join().includes("\n")) {
        return (await send(post(`${demand}/jobs`, request, headersOf(options)))).id;
      }
      const { jobs } = await send(post(`${demand}/jobs/bulk`, { jobs: [{ request, options }] }));
      return unlessRefused(jobs[0].problem ?? jobs[0]).id;
    },
    async result(id: string): Promise<Ending> {
      const job = await call(socket, { path: `/v1/jobs/${id}?wait=60s` });
      const { result, error, system } = job.outcome ?? { system: job };
      if (system !== undefined) return { system: system.code };
      return error === undefined ? { result } : { error };
    },
    async lookup(id: string) {
      const job = await call(socket, { path: `/v1/jobs/${id}` });
      const isGone = ["UNKNOWN_JOB", "OUTCOME_DROPPED"].includes(job.code);
      return isGone ? undefined : statusOf(unlessRefused(job));
    },
    async cancel(id: string) {
      const job = await call(socket, { method: "DELETE", path: `/v1/jobs/${id}` });
      const hasEnded = ["ALREADY_ENDED", "OUTCOME_DROPPED"].includes(job.code);
      return !hasEnded && unlessRefused(job).state === "cancelled";
    },
    async wake(id: string) {
      const job = await call(socket, { method: "POST", path: `/v1/jobs/${id}/wake` });
      const isUnknown = ["UNKNOWN_JOB", "OUTCOME_DROPPED"].includes(job.code);
      return !isUnknown && ["ready", "delayed", "running"].includes(unlessRefused(job).state);
    },
    async list(...fields: object[]) {
      const { jobs, next } = await get(`${demand}/jobs`, ...fields);
      return { jobs: jobs.map(statusOf), next };
    },
    counts: async (filter: object) => (await get(`${demand}/counts`, filter)).counts,
    cancelMany: change("cancel"),
    redriveMany: change("redrive"),
    discardMany: change("discard"),
    pause: async () => (await change("pause")()).hasChanged,
    resume: async () => (await change("resume")()).hasChanged,
    tenants: (options = {}) => get(`${demand}/tenants`, options),
    async tenant(tenant: string, method: string, fields = {}) {
      if (method !== "status") {
        const response = await change(`tenants/${method}`)({ tenant }, fields);
        return response.hasChanged ?? response;
      }
      const { oldestReadySeconds, pause, ...status } = await get(`${demand}/tenants/status`, {
        tenant,
      });
      return { ...status, pause, oldestReadyMs: 1_000 * oldestReadySeconds };
    },
  };
}

async function startWorker({ name, concurrency, report }: DriverSetup, socket: string) {
  const presence = Promise.withResolvers<string>();
  // The end of a lease can overtake the response of its pull.
  const hangs = new Map<string, PromiseWithResolvers<"finished" | "cancelled">>();
  const hangOf = (lease: string) => {
    const hang = hangs.get(lease) ?? Promise.withResolvers();
    hangs.set(lease, hang);
    return hang;
  };
  const leave = await listen(socket, `/v1/capabilities/${name}/presence`, (type, data) => {
    if (type === "presence") presence.resolve(data.presence);
    if (type === "lease-ended") hangOf(data.lease).resolve("cancelled");
  });
  const headers = { "spillway-presence": await presence.promise };
  const leases = new Map<string, string>();
  const work = async (job: Json): Promise<Settlement> => {
    const { id, lease, attempt, request: task } = job;
    leases.set(id, lease);
    report({ pauses: 0, ...job, type: "started", name: task.name });
    const isCancelled = task.hang && (await hangOf(lease).promise) === "cancelled";
    if (!isCancelled) return settlementOf(task, attempt, job.pauses);
    report({ type: "cancelled", id });
    return ["release", {}];
  };
  const pull = post(`/v1/capabilities/${name}/pull`, { wait: "60s" }, headers);
  let isClosed = false;
  const runSlot = async (): Promise<void> => {
    const { jobs } = await call(socket, pull);
    if (isClosed) return;
    for (const job of jobs) {
      const [verb, body] = await work(job);
      const { realCost } = job.request;
      const cost = realCost === undefined ? undefined : { "spillway-cost": String(realCost) };
      await call(socket, post(`/v1/leases/${job.lease}/${verb}`, body, cost));
    }
    return runSlot();
  };
  for (let slot = 0; slot < concurrency; slot++) {
    runSlot().catch((error) => {
      if (!isClosed) throw error;
    });
  }
  return {
    finish: (id: string) => hangOf(leases.get(id) ?? "").resolve("finished"),
    close: async () => {
      isClosed = true;
      leave();
    },
  };
}

type Settlement = readonly [verb: string, body: unknown];

function settlementOf(task: Task, attempt: number, pauses = 0): Settlement {
  const { failures = 0, retryMs: delayMs, pauseTenantMs, throws, reject, result = null } = task;
  if (task.snoozeMs) return ["release", renamed({ sleepMs: task.snoozeMs })];
  if (task.pauseDemandMs && pauses === 0) {
    const error = { code: "TOO_FAST", message: "Wait." };
    return ["fail", renamed({ error, pauseDemandMs: task.pauseDemandMs })];
  }
  if (attempt <= failures) return ["fail", renamed({ error: { code: "NOT_YET" }, delayMs })];
  if (pauseTenantMs) {
    return ["fail", renamed({ error: { code: "TOO_FAST", message: "Wait." }, pauseTenantMs })];
  }
  if (throws) return ["fail", { error: { code: "Error", message: throws } }];
  return reject ? ["reject", { error: reject }] : ["complete", result];
}

/** Merges options and filters of the SDK, and gives them the names and durations of HTTP. */
function renamed(...given: object[]): Json {
  const names: Json = { batchId: "batch" };
  const fields = given.flatMap(Object.entries).filter(([, value]) => value !== undefined);
  return Object.fromEntries(
    fields.map(([name, value]) =>
      name.endsWith("Ms") ? [name.slice(0, -2), `${value}ms`] : [names[name] ?? name, value],
    ),
  );
}

function headersOf(options: object): Record<string, string> {
  const headers = Object.entries(options).map(([field, value]) => {
    const name = field.replaceAll(/[A-Z]/g, "-$&").toLowerCase();
    const prefix = ["idempotency-key", "traceparent"].includes(name) ? "" : "spillway-";
    return [prefix + name, Buffer.from(String(value)).toString("latin1")];
  });
  return Object.fromEntries(headers);
}

function statusOf({ id, attempts, ...job }: Json): Json {
  if (job.schedule?.next !== undefined) job.schedule.next = new Date(job.schedule.next);
  return { ...job, id, attempts: attempts.acquired, failedAttempts: attempts.failed };
}

function unlessRefused(body: Json): Json {
  if (body.code === undefined) return body;
  throw Object.assign(new Error(body.detail), { code: body.code });
}

function post(path: string, body: unknown, more: Record<string, string> = {}): SocketCall {
  const headers = { "content-type": "application/json", ...more };
  // With a string, Node would encode the headers as UTF-8 once more.
  return { method: "POST", path, headers, body: Buffer.from(JSON.stringify(body)) };
}

async function call(socket: string, request: SocketCall): Promise<Json> {
  return JSON.parse((await socketCall(socket, request)).text);
}

/** Opens an event stream. @returns a function that closes it. */
async function listen(
  socket: string,
  path: string,
  onEvent: (type: string | undefined, data: Json) => void,
): Promise<() => void> {
  const { response, abort } = open(socket, { path });
  const stream = await response;
  if (stream.statusCode !== 200) throw new Error(`${path} responded with ${stream.statusCode}`);
  const parser = createParser({ onEvent: ({ event, data }) => onEvent(event, JSON.parse(data)) });
  stream.setEncoding("utf8").on("data", (chunk: string) => parser.feed(chunk));
  stream.on("error", () => undefined);
  return abort;
}
