/** The contract suite's driver for plain HTTP, as docs/reference/http-api.md describes it. */
import { createParser } from "eventsource-parser";
import type { Json } from "../../support/manifests.ts";
import { open, type SocketCall, socketCall } from "../../support/socket-client.ts";
import type { Driver, DriverSetup, ItemOptions, Task } from "./driver.ts";

/** Starts a producer and a worker in this process. */
export async function startHttpDriver(setup: DriverSetup): Promise<Driver> {
  const { producerSocket: socket, report } = setup;
  const stopWorker = await startWorker(setup);
  return {
    async add(demand, task, options) {
      const request = post(`/v1/demands/${demand}/items`, task, headersOf(options));
      // Only the JSON of a batch has `runAt`.
      const items = [{ request: task, options: { runAt: options.runAt } }];
      const {
        ticket,
        problem,
        code = problem?.code,
      } = options.runAt
        ? (await call(socket, post(`/v1/demands/${demand}/items/batch`, { items }))).items[0]
        : await call(socket, request);
      return code === undefined ? { ticket } : { refused: code };
    },
    async outcome(ticket) {
      const { outcome } = await call(socket, { path: `/v1/items/${ticket}?wait=60s` });
      report({ type: "outcome", ticket });
      const { result, error, system } = outcome;
      if (system !== undefined) return { system: system.code };
      return error === undefined ? { result } : { error };
    },
    cancel: (ticket) => call(socket, { method: "DELETE", path: `/v1/items/${ticket}` }),
    close: stopWorker,
  };
}

/** @returns a function that stops the worker. */
async function startWorker(setup: DriverSetup): Promise<() => Promise<void>> {
  const { workerSocket: socket, name, concurrency, report } = setup;
  const presence = Promise.withResolvers<string>();
  // The end of a lease can overtake the response of its pull.
  const leaseEnds = new Map<string, PromiseWithResolvers<void>>();
  const endOf = (lease: string): PromiseWithResolvers<void> => {
    const end = leaseEnds.get(lease) ?? Promise.withResolvers<void>();
    leaseEnds.set(lease, end);
    return end;
  };
  const leave = await listen(socket, `/v1/capabilities/${name}/presence`, (type, data) => {
    if (type === "presence") presence.resolve(data.presence);
    if (type === "lease-ended") endOf(data.lease).resolve();
  });
  const headers = { "spillway-presence": await presence.promise };
  const work = async (item: Json): Promise<void> => {
    const { ticket, lease, attempt, holds = 0, scheduledAt, traceparent, request } = item;
    const { failures = 0, holdKeyMs, reject, hang, result = null } = request as Task;
    const settle = (verb: string, body: unknown): Promise<void> =>
      call(socket, post(`/v1/leases/${lease}/${verb}`, body));
    report({ type: "started", ticket, attempt, holds, scheduledAt, traceparent });
    if (attempt <= failures) return settle("fail", { error: { code: "NOT_YET" } });
    if (holdKeyMs) return settle("fail", { holdKey: `${holdKeyMs}ms` });
    if (reject) return settle("reject", { error: reject });
    if (!hang) return settle("complete", result);
    await endOf(lease).promise;
    report({ type: "cancelled", ticket });
    return settle("release", {});
  };
  const stop = new AbortController();
  const loops = Array.from({ length: concurrency }, async () => {
    const pull = post(`/v1/capabilities/${name}/pull`, { wait: "500ms" }, headers);
    while (!stop.signal.aborted)
      for (const item of (await call(socket, pull)).items) await work(item);
  });
  return async () => {
    stop.abort();
    for (const end of leaseEnds.values()) end.resolve();
    await Promise.all(loops);
    leave();
  };
}

function headersOf(options: ItemOptions): Record<string, string> {
  const { delayMs, deadlineMs } = options;
  const headers = Object.entries({
    "idempotency-key": options.idempotencyKey,
    "spillway-ordering-key": options.orderingKey,
    "spillway-fairness-key": options.fairnessKey,
    "spillway-unique-key": options.uniqueKey,
    "spillway-priority": options.priority,
    "spillway-delay": delayMs && `${delayMs}ms`,
    "spillway-deadline": deadlineMs && `${deadlineMs}ms`,
    traceparent: options.traceparent,
  }).filter(([, value]) => value !== undefined);
  return Object.fromEntries(headers.map(([key, value]) => [key, String(value)]));
}

function post(path: string, body: unknown, more: Record<string, string> = {}): SocketCall {
  const headers = { "content-type": "application/json", ...more };
  return { method: "POST", path, headers, body: JSON.stringify(body) };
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
